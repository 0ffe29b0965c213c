// The owner's steps after the set-up: inviting people, push notifications, an import, and the cluster view.

import { h, icon, say } from '../dom.js';
import { t } from '../words.js';
import { dialog, tellError } from '../view/dialogs.js';
import { openInvite } from '../view/invite.js';

/**
 * @param {string} name
 * @param {any} sign the name of an icon
 * @param {() => unknown} onclick
 * @returns {HTMLElement}
 */
export function startButton(name, sign, onclick) {
  const text = h('span', {}, h('b', {}, t(`start.${name}`)), h('small', { class: 'muted' }, t(`start.${name}.text`)));
  return h(
    'button',
    { type: 'button', class: 'beginning', 'data-testid': `start-${name}`, onclick },
    icon(sign, 22),
    text,
  );
}

/** @param {import('../app.js').App} app */
export function openNextSteps(app) {
  const [error, status] = [h('p', { class: 'error', role: 'alert' }), h('p', { class: 'done', role: 'status' })];
  const turnOnPush = () =>
    app.team.set({ push: true }).then(
      () => say(status, t('start.push.done')),
      (caught) => tellError(error, caught),
    );
  const openCluster = () => {
    element.close();
    location.hash = '#/cluster';
  };
  const steps = [
    startButton('import', 'save-file', openImportHelp),
    startButton('invite', 'people', () => openInvite(app)),
    startButton('push', 'bell', turnOnPush),
    startButton('cluster', 'cluster', openCluster),
  ];
  const done = h(
    'button',
    { type: 'button', class: 'primary wide', 'data-testid': 'next-steps-done', onclick: () => element.close() },
    t('start.next.act'),
  );
  const element = dialog(
    'next-steps',
    t('start.next'),
    h('div', { class: 'beginnings' }, ...steps, status),
    error,
    done,
  );
  steps[1].focus();
}

function openImportHelp() {
  const step = (/** @type {string} */ text, /** @type {string} */ command) => h('li', {}, text, h('code', {}, command));
  const steps = [
    step(t('start.import.check'), 'chatctl import slack export.zip --dry-run'),
    step(t('start.import.run'), 'chatctl import slack export.zip --download-files'),
    step(t('start.import.claim'), 'chatctl admin claim-links'),
  ];
  dialog('import-help', t('start.import'), h('p', {}, t('start.import.how')), h('ol', { class: 'remarks' }, ...steps));
}
