// The undo period: the list of pending actions, its setting, and what confirmations say about it.

import { h, icon, reconcile, say, set, show } from '../dom.js';
import { visible } from '../text.js';
import { locale, t } from '../words.js';
import { kept, within } from '../view/audit.js';
import { confirm } from '../view/dialogs.js';
import { button, field, input, openForm } from '../ui/forms.js';
import { Setting, choiceField, numbers } from '../ui/live_form.js';

/** @typedef {import('../app.js').App} App */
/**
 * @typedef {object} Pending
 * @property {string} id
 * @property {string} action
 * @property {string} by
 * @property {string} [channel]
 * @property {string} [user]
 * @property {boolean} [erase_messages]
 * @property {boolean} [held] a legal hold keeps its content
 * @property {number} [period]
 * @property {string} until
 * @property {string} [erased_by]
 * @property {boolean} [last_member_left]
 * @property {boolean} [undo_joins]
 * @property {boolean} may_undo
 */

const UNDO_CHOICES_S = [0, 86_400, 7 * 86_400, 30 * 86_400];

/** @param {string | number} time */
function date(time) {
  return new Date(time).toLocaleString(locale(), { dateStyle: 'medium', timeStyle: 'short' });
}

/**
 * The text of a confirmation: whether the action can be undone, and when its content is gone.
 * @param {App} app
 * @param {string} permanent the text for an action that takes effect at once
 * @param {string} delayed the text for one that waits for the undo period
 * @param {{held?: string, erasure?: string}} [texts] `held` replaces both during a legal hold, and `erasure` is the key
 *   of the sentence with the erasure deadline
 */
export async function consequences(app, permanent, delayed, texts = {}) {
  const { held = `${delayed} ${t('hold.kept')}`, erasure = 'undo.erased' } = texts;
  const periods = app.has_session && (await app.get('/v1/undo?limit=1').catch(() => null));
  if (!periods) return app.team.legal_hold ? held : permanent;
  const until = Date.now() + periods.undo_within * 1_000;
  const undo = periods.undo_within > 0 && `${t('undo.until', { time: date(until) })} ${t('undo.where')}`;
  if (periods.legal_hold) return undo ? `${held} ${undo}` : held;
  return `${undo ? `${delayed} ${undo}` : permanent} ${t(erasure, { time: date(until + periods.erase_within * 1_000) })}`;
}

export class PendingList {
  /** @param {App} app */
  constructor(app) {
    this.app = app;
    /** Identifies the latest request; older responses are dropped. */
    this.request = 0;
    this.element = h('ul', { class: 'cards', hidden: true });
  }

  async load() {
    const request = (this.request += 1);
    await this.app.pending.load();
    if (request === this.request) this.draw(this.app.pending.items);
  }

  forget() {
    this.request += 1;
    this.draw([]);
  }

  /** @param {Pending[]} items */
  draw(items) {
    show(this.element, items.length > 0);
    reconcile(
      this.element,
      items,
      (item) => JSON.stringify(item),
      (item) => this.card(item),
      () => {},
    );
  }

  /** @param {Pending} item */
  card(item) {
    const { action, until, held, erased_by: erasedBy } = item;
    const isDeletion = action === 'delete_channel';
    return h(
      'li',
      { class: 'card scheduled', 'data-testid': 'pending-action' },
      h('p', {}, h('b', {}, describe(this.app, item))),
      h(
        'p',
        { class: 'muted' },
        // A hold keeps an action listed after its undo period.
        (!held || Date.parse(until) > this.app.clock.now()) && `${t('undo.until', { time: date(until) })} `,
        held ? t('hold.pending') : !isDeletion && `${t('undo.effective')} `,
        erasedBy && t(action === 'delete_account' ? 'erase.erased' : 'undo.erased', { time: date(erasedBy) }),
      ),
      item.may_undo &&
        h(
          'div',
          { class: 'acts' },
          button('undo', t(isDeletion ? 'undo.restore' : 'undo.act'), () =>
            undoAction(this.app, item, () => this.load()),
          ),
        ),
    );
  }
}

/** @param {App} app @param {Pending} item */
function describe(app, { action, by, channel, user, period, erase_messages: erases, last_member_left: isAbandoned }) {
  const time = period === 0 ? t('undo.off') : kept(period);
  return t(isAbandoned ? 'undo.action.leave' : erases ? 'undo.action.erase_account' : `undo.action.${action}`, {
    by: visible(app.people.called(by)),
    channel: channel ? `#${visible(channel)}` : t('undo.private'),
    user,
    time,
  });
}

/** @param {App} app @param {Pending} item @param {() => Promise<void>} [reload] */
export async function undoAction(app, { id, undo_joins: joins }, reload = () => app.pending.load()) {
  if (joins && !(await confirm({ title: t('undo.restore'), text: t('undo.take_over'), act: t('undo.restore') })))
    return;
  const send = async (/** @type {{name?: string}} */ body) => {
    await app.api.call('POST', `/v1/undo/${id}`, body);
    app.toast(t('undo.done'));
    await reload();
  };
  try {
    await send({});
  } catch (error) {
    if (/** @type {{code?: string}} */ (error).code === 'channel_exists') {
      const name = field(t('undo.name'), input('name', { 'data-testid': 'undo-name' }), t('undo.name.text'));
      openForm({ title: t('undo.restore'), action: t('undo.restore') }, [name], send);
    } else {
      app.toast(error);
      await reload();
    }
  }
}

/** The line about a shorter period that can still be undone, beside its setting or below a channel's header. */
export class PendingNote {
  /** @param {App} app @param {string} action @param {string} [name] the end of its test ids */
  constructor(app, action, name = 'change') {
    this.app = app;
    this.action = action;
    this.text = h('span');
    this.undo = h('button', { type: 'button', class: 'link', 'data-testid': `undo-${name}` }, t('undo.act'));
    this.element = h(
      'p',
      { class: 'guest-note', 'data-testid': `pending-${name}`, hidden: true },
      icon('clock', 16),
      this.text,
      this.undo,
    );
  }

  /** @param {string | null} [label] */
  update(label = null) {
    const item = this.app.pending.find(this.action, label);
    show(this.element, item !== undefined);
    const held = item?.held ? ` ${t('hold.pending')}` : '';
    say(this.text, item ? `${describe(this.app, item)}. ${t('undo.until', { time: date(item.until) })}${held}` : '');
    show(this.undo, item?.may_undo === true);
    this.undo.onclick = () => item && undoAction(this.app, item);
  }
}

export class UndoSetting {
  /** @param {App} app @param {(settings: {undo_within: number}) => Promise<unknown>} save */
  constructor(app, save) {
    this.app = app;
    this.select = h('select', { 'data-testid': 'undo-within' });
    const options = numbers(UNDO_CHOICES_S, (value) => (value === 0 ? t('undo.off') : within(value)));
    const look = { title: t('undo.title'), note: t('undo.title.text'), field: choiceField(this.select, options) };
    this.form = new Setting(this.select, look, (seconds) => save({ undo_within: Number(seconds) }));
    this.suggestion = h('p', { class: 'notice', 'data-testid': 'undo-suggestion' }, t('undo.suggestion'));
    this.pending = new PendingList(app);
    this.element = h('div', { class: 'stack', hidden: true }, this.form.element, this.suggestion, this.pending.element);
  }

  /** @param {number | undefined} seconds absent until every node supports the setting */
  draw(seconds) {
    show(this.element, seconds !== undefined);
    if (seconds === undefined) return;
    this.form.show(String(seconds));
    set(this.select, 'disabled', this.app.team.role !== 'owner');
    show(this.suggestion, seconds === 0);
    this.pending.load();
  }
}
