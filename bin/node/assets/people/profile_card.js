// The profile card, which opens from a name, an avatar or a mention.

import { h, say, show } from '../dom.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { avatar } from '../view/avatar.js';
import { botTag } from '../integrations/bot_tag.js';
import { closeAll } from '../view/dialogs.js';
import { popover } from '../view/popover.js';
import { presenceText } from './presence_view.js';
import { localTimeOf } from './profile_details.js';

/** @typedef {import('../app.js').App} App */

/**
 * Opens the card for a click on an element with `data-profile`, or on an avatar that is not part of another control.
 * @param {App} app
 * @param {MouseEvent} event
 */
export function openClickedProfile(app, event) {
  const target = /** @type {HTMLElement} */ (event.target);
  const named = /** @type {HTMLElement | null} */ (target.closest('[data-profile]'));
  const isControl = target.closest('a, button, [role="option"], .popover') !== null;
  const anchor =
    named ?? (isControl ? null : /** @type {HTMLElement | null} */ (target.closest('.avatar[data-person]')));
  const name = anchor?.dataset.profile ?? anchor?.dataset.person;
  if (!anchor || !name) return;
  // The name may be inside a link to its message.
  event.preventDefault();
  event.stopPropagation();
  openProfile(app, anchor, name);
}

/**
 * @param {App} app
 * @param {HTMLElement} anchor
 * @param {string} name
 */
export function openProfile(app, anchor, name) {
  if (name === 'deleted user') return;
  const isMe = name === app.store.me?.name;
  const title = h('bdi', {});
  const role = h('small', { class: 'badge' });
  const tag = botTag();
  const manager = h('p', { class: 'muted', 'data-testid': 'profile-manager' });
  const presence = h('p', { class: 'muted', 'data-testid': 'profile-presence' });
  const status = h('p', { dir: 'auto', 'data-testid': 'profile-status' });
  const job = h('p', { dir: 'auto', 'data-testid': 'profile-job' });
  const time = h('p', { class: 'muted', 'data-testid': 'profile-time' });
  const onclick = () => {
    card.hidePopover();
    closeAll();
    if (isMe) location.hash = '#/account';
    else app.go(`@${name}`);
  };
  const action = h(
    'button',
    { type: 'button', 'data-testid': 'profile-action', onclick },
    t(isMe ? 'person.edit' : 'members.write'),
  );
  const update = () => {
    const given = app.people.isGuest(name) ? 'guest' : (app.people.known.get(name)?.role ?? 'member');
    say(title, visible(app.people.called(name)));
    say(role, t(`role.${given}`));
    show(role, given !== 'member');
    const managedBy = app.people.known.get(name)?.manager;
    show(tag, app.people.isBot(name));
    show(manager, managedBy !== undefined);
    say(manager, managedBy ? t('bot.manager', { name: visible(app.people.called(managedBy)) }) : '');
    show(action, !app.team.is_guest || app.people.isListed(name));
    say(job, visible(app.people.known.get(name)?.job_title ?? ''));
    say(time, localTimeOf(app, name));
    say(presence, presenceText(app, name));
    say(status, visible(app.people.status(name, app.clock.now())));
  };
  update();
  const card = popover(
    anchor,
    {
      class: 'profile-card',
      role: 'dialog',
      'aria-label': t('person.profile', { name }),
      'data-testid': 'profile-card',
      'data-user': name,
    },
    avatar(name, { size: 'large', called: app.people.called(name), has_presence: true }),
    h(
      'div',
      {},
      h('h2', {}, title, tag, ' ', role),
      h('p', { class: 'muted' }, `@${name}`),
      job,
      manager,
      presence,
      time,
      status,
    ),
    action,
  );
  if (!card) return;
  const unwatch = app.watch(() => (card.isConnected ? update() : unwatch()));
  action.focus();
  app.tell();
  if (app.people.known.get(name)?.role === undefined) app.histories.learnPerson(`@${name}`);
}
