// How one is called, and what one is up to.

import { ApiError } from '../api.js';
import { h, say, show } from '../dom.js';
import { fieldsOf, localTime } from '../time/local_time.js';
import { t } from '../words.js';
import { tellError } from './dialogs.js';
import { ProfileDetails } from '../people/profile_details.js';

const NAME_MAX = 100;
const STATUS_MAX = 128;

export class Profile {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.name = h('input', { 'data-testid': 'display-name', maxlength: NAME_MAX, autocomplete: 'name', dir: 'auto' });
    this.details = new ProfileDetails(app);
    this.status = h('input', { 'data-testid': 'status-text', maxlength: STATUS_MAX, dir: 'auto', placeholder: t('profile.status.hint') });
    this.until = h('input', { type: 'date', 'data-testid': 'status-until' });
    this.time = h('input', { type: 'time', 'data-testid': 'status-time' });
    this.file = h('input', { type: 'file', accept: 'image/*', hidden: true, 'data-testid': 'picture-file', onchange: () => this.show(this.file.files[0] ?? null) });
    const choose = h('button', { type: 'button', 'data-testid': 'picture-choose', onclick: () => this.file.click() }, t('profile.picture'));
    this.none = h('button', { type: 'button', class: 'link', 'data-testid': 'picture-remove', onclick: () => this.show(null) }, t('profile.picture.remove'));
    this.picture = h('div', { class: 'picture-row' }, this.file, choose, this.none);
    this.error = h('p', { class: 'error', role: 'alert', 'data-testid': 'profile-error' });
    this.done = h('p', { class: 'done', role: 'status', 'data-testid': 'profile-done' });
    const field = (key, input) => h('label', { class: 'field' }, h('span', {}, t(key)), input);
    this.element = h(
      'form',
      { class: 'panel', hidden: true, onsubmit: (event) => this.save(event) },
      h('h2', {}, t('profile.title')),
      this.picture,
      field('profile.name', this.name),
      this.details.element,
      field('profile.status', this.status),
      h('div', { class: 'two' }, field('profile.until', this.until), field('profile.time', this.time)),
      this.error,
      this.done,
      h('button', { type: 'submit', class: 'primary', 'data-testid': 'profile-save' }, t('profile.save')),
    );
  }

  /** What is known of oneself. */
  fill() {
    const { store, people } = this.app;
    const { display_name = '', status = '', status_until } = people.known.get(store.me?.name ?? '') ?? {};
    this.name.value = display_name;
    this.details.fill();
    this.is_filled = people.isListed(store.me?.name ?? '');
    const is_over = Date.parse(status_until) <= this.app.clock.now();
    this.status.value = is_over ? '' : status;
    [this.until.value, this.time.value] = status_until && !is_over ? fieldsOf(new Date(status_until)) : ['', ''];
    tellError(this.error, null);
    say(this.done, '');
  }

  update() {
    const { store, people } = this.app;
    // After a reload, the form is drawn before the profile has arrived. Saving it empty would clear that.
    if (!this.is_filled && people.isListed(store.me?.name ?? '')) this.fill();
    show(this.none, Boolean(people.picture(store.me?.name ?? '')));
  }

  /** Has others see this picture, or none any more. @param {File | null} chosen */
  async show(chosen) {
    tellError(this.error, null);
    say(this.done, '');
    try {
      await this.app.talk.faces.show(chosen);
      say(this.done, t('profile.done'));
    } catch (error) {
      tellError(this.error, error);
    }
    this.file.value = '';
  }

  async save(event) {
    event.preventDefault();
    tellError(this.error, null);
    say(this.done, '');
    const status = this.status.value.trim();
    try {
      // A day alone means its end, and a time alone means today.
      const end = status && (this.until.value || this.time.value) && localTime(this.until.value || fieldsOf(new Date())[0], this.time.value || '23:59');
      if (end && end <= this.app.clock.now()) throw new ApiError(400, 'time_invalid');
      const until = end ? { status_until: end.toISOString() } : {};
      await this.app.team.introduce({ display_name: this.name.value.trim(), status, ...until, ...this.details.values });
      say(this.done, t('profile.done'));
    } catch (error) {
      tellError(this.error, error);
    }
  }
}
