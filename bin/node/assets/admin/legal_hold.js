// The legal hold: the owners' switch, and the notes that keep other texts from promising erasure while it is on.

import { h, say, show } from '../dom.js';
import { hasLevel19 } from '../connection/levels.js';
import { fullTime } from '../time/local_time.js';
import { t } from '../words.js';
import { confirm, inform, tellError } from '../view/dialogs.js';
import { button } from '../ui/forms.js';

/** @typedef {import('../app.js').App} App */

/** Adds to the text of a deletion that its content is kept. @param {App} app @param {string} text */
export function withHoldNote(app, text) {
  return app.team.legal_hold ? `${text} ${t('hold.kept')}` : text;
}

/** Explains why no account can be deleted, and returns whether that is so. @param {App} app @param {string} title */
export function refuseDuringHold(app, title) {
  if (app.team.legal_hold) inform(title, t('error.legal_hold'));
  return app.team.legal_hold;
}

/** A notice that is shown only during a hold. */
export class HoldNote {
  /** @param {App} app @param {string} text */
  constructor(app, text) {
    this.app = app;
    this.element = h('p', { class: 'notice warning compact', 'data-testid': 'hold-note' }, text);
    this.update();
  }

  update() {
    show(this.element, this.app.team.legal_hold);
  }
}

export class HoldSetting {
  /** @param {App} app @param {() => unknown} onChange */
  constructor(app, onChange) {
    this.app = app;
    this.onChange = onChange;
    this.state = h('p', { class: 'notice warning', role: 'status', 'data-testid': 'hold-state' });
    this.button = button('hold-switch', '', () => this.toggle());
    this.error = h('p', { class: 'error', role: 'alert' });
    this.element = h(
      'div',
      { class: 'panel hold-setting', 'data-testid': 'legal-hold', hidden: true },
      h('p', {}, h('b', {}, t('hold.title'))),
      h('p', { class: 'muted' }, t('hold.text')),
      this.state,
      this.button,
      this.error,
    );
  }

  /** The pending action that ends the hold. */
  get ending() {
    const { team, pending } = this.app;
    return team.legal_hold ? pending.items.find(({ action }) => action === 'end_legal_hold') : undefined;
  }

  update() {
    const { app, ending } = this;
    const isOn = app.team.legal_hold;
    show(this.element, isOn || hasLevel19(app));
    show(this.state, isOn);
    say(this.state, t('hold.paused') + (ending ? ` ${t('hold.ends', { time: fullTime(ending.until) })}` : ''));
    show(this.button, app.team.role === 'owner');
    say(this.button, t(ending ? 'hold.keep' : isOn ? 'hold.end.act' : 'hold.start.act'));
  }

  async toggle() {
    const { app, ending } = this;
    const isWanted = !app.team.legal_hold;
    tellError(this.error, null);
    try {
      if (ending) await app.api.post(`/v1/undo/${ending.id}`, {});
      else if (await confirm(await this.question(isWanted)))
        app.team.legal_hold = (await app.team.set({ legal_hold: isWanted })).legal_hold;
    } catch (error) {
      tellError(this.error, error);
    }
    await this.onChange();
  }

  /** @param {boolean} isStart */
  async question(isStart) {
    if (isStart) return { title: t('hold.start'), text: t('hold.start.text'), act: t('hold.start.act'), is_safe: true };
    const { undo_within: seconds } = await this.app.team.settings();
    const time = fullTime(new Date(this.app.clock.now() + seconds * 1_000));
    const when = seconds > 0 ? t('hold.end.later', { time }) : t('undo.never');
    return { title: t('hold.end'), text: `${t('hold.end.text')} ${when}`, act: t('hold.end.act') };
  }
}
