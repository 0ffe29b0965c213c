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
import { LiveForm, Setting, choiceField, numbers, textField } from '../ui/live_form.js';
import { PendingNote, UndoSetting } from '../undo/undo.js';

const WAYS = ['invite', 'open', 'closed'];
/** Most settings have no event, so they are polled while they are on the screen. */
const POLL_MS = 5_000;
const ERASING_S = [3_600, 86_400, 7 * 86_400, 30 * 86_400];

export class Rules {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** Counts the responses, so that a slow one does not replace a later one. */
    this.turn = 0;
    this.name = h('input', { 'data-testid': 'team-name', required: true, maxlength: TEAM_NAME_MAX, dir: 'auto', id: 'team-name' });
    const save = h('button', { type: 'submit', 'data-testid': 'team-name-save' }, t('channel.save'));
    const ways = WAYS.map((way) => h('input', { type: 'radio', name: 'registration', value: way, 'data-testid': `registration-${way}` }));
    const registration = { read: () => ways.find((way) => way.checked)?.value ?? '', write: (value) => ways.forEach((way) => (way.checked = way.value === value)) };
    this.erasing = h('select', { 'data-testid': 'erase-within' });
    this.keeping = h('select', { 'data-testid': 'retention' });
    const forms = (this.forms = {
      name: new LiveForm('team-name', { name: textField(this.name) }, ({ name }) => this.put({ name: name.trim() })),
      joining: new LiveForm('registration', { registration }, (change) => this.put(change)),
      erasing: new Setting(this.erasing, { title: t('rules.erasing'), field: choiceField(this.erasing, numbers(ERASING_S, within)) }, (seconds) => this.put({ erase_within: Number(seconds) })),
      keeping: new Setting(this.keeping, { title: t('rules.keeping'), field: choiceField(this.keeping, times) }, async (retention) => (await isMeant(app, retention)) && this.put({ retention })),
    });
    this.naming = h('form', { class: 'panel', ...forms.name.onSubmit }, h('label', { for: 'team-name' }, h('b', {}, t('setup.name'))), h('div', { class: 'inline-form' }, this.name, save), forms.name.result);
    this.joining = h('fieldset', { class: 'panel ways', ...forms.joining.onChange }, h('legend', {}, t('account.joining')), ...ways.map(wayLine), forms.joining.result);
    this.shorter = new PendingNote(app, 'retention');
    forms.keeping.element.append(this.shorter.element);
    this.usage = h('ul', { class: 'usage', 'data-testid': 'usage' });
    this.notice = h('p', { class: 'notice', 'data-testid': 'rules-notice' });
    this.undo = new UndoSetting(app, (settings) => this.put(settings));
    this.room = new Room(app, () => this.undo.pending.load());
    this.hold = new HoldSetting(app, () => this.undo.pending.load());
    this.links = new LinkSettings(app, (settings) => this.put(settings));
    this.policies = new Policies(app, (settings) => this.put(settings).then(() => void app.auth.loadSetup()));
    this.error = h('p', { class: 'error', role: 'alert' });
    this.element = h(
      'div',
      { class: 'stack team-settings' },
      this.error,
      this.naming,
      this.joining,
      this.notice,
      this.policies.element,
      this.links.element,
      this.hold.element,
      forms.erasing.element,
      forms.keeping.element,
      this.undo.element,
      this.room.element,
      h('div', { class: 'panel choice' }, h('b', {}, t('rules.usage')), this.usage),
    );
  }

  forget() {
    this.resetForms();
    this.policies.forget();
    this.undo.pending.forget();
    show(this.notice, false);
    tellError(this.error, null);
  }

  resetForms() {
    for (const form of [...Object.values(this.forms), ...this.policies.forms, ...this.room.forms, this.links.previews, this.links.calls, this.undo.form]) form.reset();
  }

  update() {
    if (this.version !== this.app.team.settings_version) this.refresh();
    this.shorter.update();
    this.room.shorter.update();
    this.policies.update();
    this.hold.update();
    this.room.hold.update();
    this.undo.pending.draw(this.app.pending.items);
    say(this.forms.erasing.note, t(this.app.team.legal_hold ? 'hold.erasing' : 'rules.erasing.text'));
    say(this.forms.keeping.note, t(this.app.team.legal_hold ? 'hold.retention' : 'rules.keeping.text'));
  }

  load() {
    this.resetForms();
    this.app.auth.loadSetup();
    this.app.team.usage().then((items) => this.count(items), () => this.count([]));
    this.refresh();
  }

  /** What there is, and how much fits. */
  count(items) {
    const many = (number) => number.toLocaleString(document.documentElement.lang || undefined);
    const told = ({ what, used, limit }) => maybe(`usage.${what}`, { used: many(used), limit: many(limit) });
    this.usage.replaceChildren(...items.map(told).filter(Boolean).map((text) => h('li', {}, text)));
  }

  async put(settings) {
    const saved = await this.app.team.set(settings);
    this.turn += 1;
    this.draw(saved);
  }

  async refresh() {
    const turn = (this.turn += 1);
    this.version = this.app.team.settings_version;
    this.room.load();
    try {
      const settings = await this.app.team.settings();
      tellError(this.error, null);
      if (turn === this.turn) this.draw(settings);
    } catch (error) {
      tellError(this.error, error);
    }
    clearTimeout(this.timer);
    this.timer = setTimeout(() => document.hidden || ((this.version = -1), this.app.tell()), POLL_MS);
  }

  draw({ name, registration, erase_within, retention, undo_within, notice, ...policies }) {
    this.undo.draw(undo_within);
    this.policies.draw(policies);
    this.links.draw(policies);
    this.forms.name.draw({ name: name || this.app.team.name });
    this.forms.joining.draw({ registration });
    this.forms.erasing.show(String(erase_within));
    this.forms.keeping.show(String(retention ?? 'forever'));
    for (const one of [this.erasing, this.keeping]) set(one, 'disabled', this.app.team.role !== 'owner');
    say(this.notice, notice ? t('rules.notice') : '');
    show(this.notice, Boolean(notice));
  }
}

/** One answer to who may join. @param {HTMLInputElement} radio */
function wayLine(radio) {
  return h('label', { class: 'check' }, radio, h('span', {}, h('b', {}, t(`rules.${radio.value}`)), h('small', { class: 'muted' }, t(`rules.${radio.value}.text`))));
}
