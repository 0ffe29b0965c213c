// What holds for everybody: who may join, how soon a deleted text is gone from all disks, and how long messages stay.

import { h, say, set, show } from '../dom.js';
import { maybe, t } from '../words.js';
import { within } from './audit.js';
import { tellError } from './dialogs.js';
import { isMeant, times } from './keeping.js';
import { HoldSetting } from '../admin/legal_hold.js';
import { LinkSettings } from '../admin/link_settings.js';
import { Policies } from '../admin/policies.js';
import { Room } from './room.js';
import { TEAM_NAME_MAX } from '../admin/setup.js';
import { UndoSetting } from '../undo/undo.js';

const WAYS = ['invite', 'open', 'closed'];
const ERASING_S = [3_600, 86_400, 7 * 86_400, 30 * 86_400];

export class Rules {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.name = h('input', { 'data-testid': 'team-name', required: true, maxlength: TEAM_NAME_MAX, dir: 'auto', id: 'team-name' });
    const rename = (event) => (event.preventDefault(), this.put({ name: this.name.value.trim() }));
    const save = h('button', { type: 'submit', 'data-testid': 'team-name-save' }, t('channel.save'));
    this.naming = h('form', { class: 'panel', onsubmit: rename }, h('label', { for: 'team-name' }, h('b', {}, t('setup.name'))), h('div', { class: 'inline-form' }, this.name, save));
    this.joining = h('fieldset', { class: 'panel ways' }, h('legend', {}, t('account.joining')), ...WAYS.map((way) => this.way(way)));
    this.erasing = h('select', { 'data-testid': 'erase-within', onchange: ({ target }) => this.put({ erase_within: Number(target.value) }) });
    this.keeping = h('select', { 'data-testid': 'retention', onchange: () => this.keep() });
    this.erasing_note = h('small', { class: 'muted' });
    this.keeping_note = h('small', { class: 'muted' });
    this.usage = h('ul', { class: 'usage', 'data-testid': 'usage' });
    this.notice = h('p', { class: 'notice', 'data-testid': 'rules-notice' });
    this.undo = new UndoSetting(app, (settings) => this.put(settings));
    this.room = new Room(app, () => this.undo.pending.load());
    this.hold = new HoldSetting(app, () => this.undo.pending.load());
    this.links = new LinkSettings(app, (settings) => this.put(settings));
    this.policies = new Policies(app);
    this.error = h('p', { class: 'error', role: 'alert' });
    this.element = h(
      'div',
      { class: 'stack' },
      this.naming,
      this.joining,
      this.notice,
      this.policies.element,
      this.links.element,
      this.hold.element,
      h('label', { class: 'panel choice' }, h('span', {}, h('b', {}, t('rules.erasing')), this.erasing_note), this.erasing),
      h('label', { class: 'panel choice' }, h('span', {}, h('b', {}, t('rules.keeping')), this.keeping_note), this.keeping),
      this.undo.element,
      this.room.element,
      h('div', { class: 'panel choice' }, h('b', {}, t('rules.usage')), this.usage),
      this.error,
    );
  }

  /** One answer to who may join. */
  way(way) {
    const choose = () => this.put({ registration: way });
    return h(
      'label',
      { class: 'check' },
      h('input', { type: 'radio', name: 'registration', value: way, 'data-testid': `registration-${way}`, onchange: choose }),
      h('span', {}, h('b', {}, t(`rules.${way}`)), h('small', { class: 'muted' }, t(`rules.${way}.text`))),
    );
  }

  forget() {
    this.policies.forget();
    this.undo.pending.forget();
    show(this.notice, false);
    tellError(this.error, null);
  }

  update() {
    this.policies.update();
    this.hold.update();
    this.room.hold.update();
    this.undo.pending.draw(this.app.pending.items);
    say(this.erasing_note, t(this.app.team.legal_hold ? 'hold.erasing' : 'rules.erasing.text'));
    say(this.keeping_note, t(this.app.team.legal_hold ? 'hold.retention' : 'rules.keeping.text'));
  }

  load() {
    this.room.load();
    this.app.auth.loadSetup();
    this.app.team.usage().then((items) => this.count(items), () => this.count([]));
    return this.take(() => this.app.team.settings());
  }

  /** What there is, and how much fits. */
  count(items) {
    const many = (number) => number.toLocaleString(document.documentElement.lang || undefined);
    const told = ({ what, used, limit }) => maybe(`usage.${what}`, { used: many(used), limit: many(limit) });
    this.usage.replaceChildren(...items.map(told).filter(Boolean).map((text) => h('li', {}, text)));
  }

  async keep() {
    const retention = this.keeping.value;
    await this.take(async () => ((await isMeant(this.app, retention)) ? this.app.team.set({ retention }) : this.app.team.settings()));
  }

  put(settings) {
    return this.take(() => this.app.team.set(settings));
  }

  async take(ask) {
    tellError(this.error, null);
    try {
      this.draw(await ask());
    } catch (error) {
      tellError(this.error, error);
      // What could not be changed is shown as it is.
      await this.app.team.settings().then((settings) => this.draw(settings), () => {});
    }
  }

  draw({ name, registration, erase_within, retention, undo_within, notice, ...policies }) {
    this.undo.draw(undo_within);
    this.policies.draw(policies);
    this.links.draw(policies);
    if (document.activeElement !== this.name) this.name.value = name || this.app.team.name;
    for (const input of this.joining.querySelectorAll('input')) input.checked = input.value === registration;
    const choices = [...new Set([...ERASING_S, erase_within])].sort((one, other) => one - other);
    this.erasing.replaceChildren(...choices.map((seconds) => h('option', { value: seconds, selected: seconds === erase_within }, within(seconds))));
    this.keeping.replaceChildren(...times(retention));
    for (const one of [this.erasing, this.keeping]) set(one, 'disabled', this.app.team.role !== 'owner');
    say(this.notice, notice ? t('rules.notice') : '');
    show(this.notice, Boolean(notice));
  }
}
