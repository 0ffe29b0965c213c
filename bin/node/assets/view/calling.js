// When this browser calls somebody, and when not: hours of rest are the same on every device.

import { h, say, show } from '../dom.js';
import { needsHomeScreen } from '../notifications/push.js';
import { t } from '../words.js';
import { field } from '../ui/forms.js';

export class Calling {
  /** @param {import('../app.js').App} app @param {HTMLElement} days the row for the hours of single days */
  constructor(app, days) {
    this.app = app;
    const time = (id) => h('input', { type: 'time', 'data-testid': id, onchange: () => this.save() });
    this.from = time('quiet-from');
    this.to = time('quiet-to');
    this.state = h('p', { class: 'muted' });
    this.ask = h('button', { type: 'button', 'data-testid': 'calling-on', onclick: () => app.notices.ask() }, t('calling.on'));
    this.error = h('small', { class: 'error', role: 'alert', 'data-testid': 'quiet-error' });
    const hours = h('div', { class: 'two' }, field(t('calling.from'), this.from), field(t('calling.to'), this.to));
    this.quiet = h('div', { class: 'panel notification-controls' }, h('h2', {}, t('calling.quiet')), h('p', { class: 'muted' }, t('calling.quiet.text')), hours, this.error, days);
    this.element = h('div', { class: 'panel' }, h('h2', {}, t('calling.title')), this.state, this.ask);
  }

  update() {
    const { notices, kept } = this.app;
    const state = !notices.can ? 'never' : notices.is_on ? 'granted' : notices.permission;
    say(this.state, t(`calling.${state}`));
    // The push settings explain what to do instead.
    show(this.state, !needsHomeScreen());
    show(this.ask, state === 'default');
    show(this.quiet, kept.is_there);
    if (this.quiet.contains(document.activeElement) || this.error.textContent) return;
    [this.from.value, this.to.value] = kept.quietHours ?? ['', ''];
  }

  /** Both or none. */
  save() {
    const [from, to] = [this.from.value, this.to.value];
    const is_empty_range = from !== '' && from === to;
    say(this.error, is_empty_range ? t('error.quiet_hours_empty') : '');
    if (!is_empty_range && (from === '') === (to === '')) this.app.kept.set('quiet', from && `${from}-${to}`);
  }
}
