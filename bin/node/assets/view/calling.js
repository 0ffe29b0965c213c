// When this browser calls somebody, and when not: hours of rest are the same on every device.

import { h, say, show } from '../dom.js';
import { needsHomeScreen } from '../push.js';
import { t } from '../words.js';

export class Calling {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    const time = (id) => h('input', { type: 'time', 'data-testid': id, onchange: () => this.save() });
    this.from = time('quiet-from');
    this.to = time('quiet-to');
    this.state = h('p', { class: 'muted' });
    this.ask = h('button', { type: 'button', 'data-testid': 'calling-on', onclick: () => app.notices.ask() }, t('calling.on'));
    this.quiet = h('div', { class: 'field' }, h('span', {}, t('calling.quiet')), h('div', { class: 'two' }, h('label', {}, t('calling.from'), this.from), h('label', {}, t('calling.to'), this.to)), h('small', { class: 'muted' }, t('calling.quiet.text')));
    this.element = h('div', { class: 'panel' }, h('h2', {}, t('calling.title')), this.state, this.ask, this.quiet);
  }

  update() {
    const { notices, kept } = this.app;
    const state = !notices.can ? 'never' : notices.is_on ? 'granted' : notices.permission;
    say(this.state, t(`calling.${state}`));
    // The push settings explain what to do instead.
    show(this.state, !needsHomeScreen());
    show(this.ask, state === 'default');
    show(this.quiet, kept.is_there);
    if (this.quiet.contains(document.activeElement)) return;
    [this.from.value, this.to.value] = kept.quietHours ?? ['', ''];
  }

  /** Both or none. */
  save() {
    const [from, to] = [this.from.value, this.to.value];
    if ((from === '') === (to === '')) this.app.kept.set('quiet', from && `${from}-${to}`);
  }
}
