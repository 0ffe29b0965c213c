// When this browser calls somebody, and when not: hours of rest are the same on every device.

import { h, say, show } from '../dom.js';
import { checkHours } from '../notifications/notification_controls.js';
import { needsHomeScreen } from '../notifications/push.js';
import { t } from '../words.js';
import { field } from '../ui/forms.js';
import { LiveForm, textField } from '../ui/live_form.js';

export class Calling {
  /** @param {import('../app.js').App} app @param {HTMLElement} days the row for the hours of single days */
  constructor(app, days) {
    this.app = app;
    const [from, to] = ['quiet-from', 'quiet-to'].map((id) => h('input', { type: 'time', 'data-testid': id }));
    const write = (hours) => [from, to].forEach((end, at) => textField(end).write(hours.split('-')[at] ?? ''));
    const read = () => (from.value || to.value ? `${from.value}-${to.value}` : '');
    this.form = new LiveForm('quiet', { hours: { read, write } }, async ({ hours }) => (checkHours(hours), app.kept.put('quiet', hours)));
    // Half a range is not saved yet. A refused one stays, so that one end can be corrected.
    const onchange = () => (from.value === '') === (to.value === '') && this.form.submit(false);
    this.state = h('p', { class: 'muted' });
    this.ask = h('button', { type: 'button', 'data-testid': 'calling-on', onclick: () => app.notices.ask() }, t('calling.on'));
    const hours = h('div', { class: 'two', onchange }, field(t('calling.from'), from), field(t('calling.to'), to));
    this.quiet = h('div', { class: 'panel notification-controls' }, h('h2', {}, t('calling.quiet')), h('p', { class: 'muted' }, t('calling.quiet.text')), hours, this.form.result, days);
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
    this.form.draw({ hours: kept.quietHours?.join('-') ?? '' });
  }
}
