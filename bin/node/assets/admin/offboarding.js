// Somebody leaves the team: the offboarding dialog, the warning before a plain suspension, and deleting the account.

import { h, say, show } from '../dom.js';
import { hasLevel19 } from '../connection/levels.js';
import { loadPages } from '../connection/pagination.js';
import { visible } from '../text.js';
import { fullTime } from '../time/local_time.js';
import { t } from '../words.js';
import { choose, tellError } from '../view/dialogs.js';
import { button, field, openForm, select } from '../ui/forms.js';
import { consequences } from '../undo/undo.js';
import { refuseDuringHold } from './legal_hold.js';

/** @typedef {import('../app.js').App} App */
/** @typedef {{name: string, hooks: number, stopped_hooks: number, private_channels: number, ending: {kind: string, name: string, replace: string}[]}} Bot */
/** @typedef {{user: string, suspended: boolean, successor?: string, groups: string[], tokens: number, invites: string[], repeating: {channel?: string, every: string}[], bots: Bot[]}} Plan */

const ADMIN_PAGES_MAX = 5;

/** The parts of a row in the list of people. */
export class LeaverControls {
  /** @param {App} app @param {string} name @param {() => void} reload */
  constructor(app, name, reload) {
    this.app = app;
    this.note = h('small', { class: 'muted', 'data-testid': 'person-deletion' });
    this.offboard = button('offboard', t('offboard.act'), () => openOffboarding(app, name, reload));
    this.remove = button('delete-user', t('integrations.delete'), () => openDeletion(app, name, reload));
  }

  /** @param {{name: string, bot?: boolean, suspended?: boolean, unclaimed?: boolean}} user */
  update(user) {
    const { team, pending } = this.app;
    const mayAct = hasLevel19(this.app) && team.mayHelp(user) && !user.bot;
    const deletion =
      user.suspended && pending.items.find((item) => item.action === 'delete_account' && item.user === user.name);
    say(this.note, deletion ? t(deletion.held ? 'erase.held' : 'erase.due', { time: fullTime(deletion.until) }) : '');
    show(this.offboard, mayAct && !user.unclaimed && !deletion);
    show(this.remove, mayAct && team.role === 'owner' && user.suspended === true && !deletion);
  }
}

/** @param {App} app @param {string} name @param {string} [to] @returns {Promise<Plan>} */
function loadPlan(app, name, to) {
  return app.get(`/v1/admin/users/${name}/offboarding${to ? `?to=${to}` : ''}`);
}

/**
 * Asks before a suspension. If that would stop bots, it warns and offers offboarding instead.
 * @param {App} app
 * @param {{name: string, isBot?: boolean}} user
 * @param {{title: string, text: string, act: string}} question
 * @param {() => void} reload
 */
export async function confirmSuspension(app, { name, isBot }, question, reload) {
  // A suspension may be urgent, so it does not depend on the plan.
  const plan = isBot || !hasLevel19(app) ? null : await loadPlan(app, name).catch(() => null);
  const bots = plan?.bots.filter(({ ending }) => ending.length > 0).map((bot) => `@${bot.name}`) ?? [];
  const warning = bots.length > 0 ? `\n\n${t('offboard.warning', { n: bots.length, names: bots.join(', ') })}` : '';
  const answer = await choose({ ...question, text: question.text + warning }, warning && t('offboard.instead'));
  if (answer === 'other') openOffboarding(app, name, reload);
  return answer === 'act';
}

/** @param {App} app @param {string} name @param {() => void} reload */
async function openOffboarding(app, name, reload) {
  try {
    const plan = await loadPlan(app, name);
    showPlan(app, plan, plan.successor ? await successors(app, name) : [], reload);
  } catch (error) {
    app.toast(error);
  }
}

/** The options for the bots' new manager. @param {App} app @param {string} leaver */
async function successors(app, leaver) {
  const lists = await Promise.all(
    ['owner', 'admin'].map((role) => loadPages(app, `/v1/users?match=*&role=${role}&state=active`, ADMIN_PAGES_MAX)),
  );
  return lists
    .flatMap(({ items }) => items)
    .filter(({ name }) => name !== leaver)
    .map(({ name, display_name: shown }) => [name, shown ? `${visible(shown)} (@${name})` : `@${name}`]);
}

/** @param {App} app @param {Plan} plan @param {string[][]} options @param {() => void} reload */
function showPlan(app, plan, options, reload) {
  const { user: name } = plan;
  const bots = h('div', { 'aria-live': 'polite' }, ...plan.bots.map((bot) => botSteps(bot, plan)));
  const to = select('to', options, plan.successor);
  // Only the plan that is shown can be carried out.
  to.addEventListener('change', async () => {
    const [submit, error] = ['form-submit', 'form-error'].map(
      (testid) => /** @type {HTMLButtonElement} */ (dialog.querySelector(`[data-testid="${testid}"]`)),
    );
    const { value } = to;
    submit.disabled = true;
    tellError(error, null);
    try {
      const loaded = await loadPlan(app, name, value);
      if (value !== to.value) return;
      plan = loaded;
      bots.replaceChildren(...plan.bots.map((bot) => botSteps(bot, plan)));
    } catch (caught) {
      if (value !== to.value) return;
      to.value = plan.successor ?? '';
      tellError(error, caught);
    }
    submit.disabled = false;
  });
  const fields = [
    list(personSteps(plan)),
    ...(plan.successor ? [field(t('offboard.successor'), to)] : []),
    ...(!plan.successor && plan.bots.length > 0 ? [h('p', { class: 'notice warning' }, t('offboard.unmanaged'))] : []),
    bots,
  ];
  const labels = { title: t('offboard.title', { name }), action: t('offboard.act'), isDangerous: true };
  const dialog = openForm(labels, fields, async () => {
    await app.api.post(`/v1/admin/users/${name}/offboarding`, { to: plan.successor });
    app.toast(t('offboard.done', { name }));
    return reload;
  });
  dialog.classList.add('offboarding');
}

/** @param {any[]} steps falsy ones are left out */
function list(steps) {
  return h('ul', { class: 'plan' }, ...steps.filter(Boolean).map((step) => h('li', {}, step)));
}

/** @param {string} key @param {number} n */
function counted(key, n) {
  return n > 0 && t(`offboard.${key}`, { n });
}

/** @param {Plan} plan */
function personSteps({ suspended, groups, tokens, invites, repeating }) {
  return [
    t(suspended ? 'offboard.suspended' : 'team.suspend.text'),
    groups.length > 0 && t('offboard.groups', { names: groups.map((group) => `@${group}`).join(', ') }),
    counted('tokens', tokens),
    counted('invites', invites.length),
    ...repeating.map(({ channel, every }) =>
      t('offboard.repeating', {
        place: channel ? `#${visible(channel)}` : t('offboard.private'),
        rule: t(`offboard.every.${every}`),
      }),
    ),
  ];
}

/** @param {Bot} bot @param {Plan} plan */
function botSteps(bot, { successor }) {
  const ending = bot.ending.map(({ kind, name, replace }) => {
    const what = t(`offboard.ends.${kind}`, { name: visible(name) });
    return successor ? h('span', {}, `${what} ${t('offboard.replace')}`, h('code', {}, replace)) : what;
  });
  return h(
    'div',
    { 'data-testid': 'offboard-bot' },
    h('h3', {}, t('offboard.bot', { name: bot.name })),
    list([
      successor && t('offboard.transfer', { name: successor }),
      counted('hooks', bot.hooks),
      counted('private_channels', bot.private_channels),
      counted('stopped_hooks', bot.stopped_hooks),
      ...ending,
    ]),
  );
}

/** @param {App} app @param {string} name @param {() => void} reload */
async function openDeletion(app, name, reload) {
  const title = t('erase.title', { name });
  if (refuseDuringHold(app, title)) return;
  const fields = [
    h('p', {}, t('erase.text')),
    h('p', {}, await consequences(app, t('undo.never'), t('erase.undo'), { erasure: 'erase.erased' })),
    h(
      'label',
      { class: 'check' },
      h('input', { type: 'checkbox', name: 'erase', 'data-testid': 'erase-messages' }),
      h('span', {}, t('erase.messages')),
    ),
  ];
  openForm({ title, action: t('account.delete'), isDangerous: true }, fields, async (values) => {
    await app.api.call('DELETE', `/v1/admin/users/${name}`, { erase_messages: 'erase' in values });
    await app.pending.load();
    return reload;
  });
}
