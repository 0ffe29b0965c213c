// How one is called, and what one is up to.

import { ApiError } from '../api.js';
import { h, show } from '../dom.js';
import { fieldsOf, localTime } from '../time/local_time.js';
import { t } from '../words.js';
import { LiveForm, textField } from '../ui/live_form.js';
import { ProfileDetails } from '../people/profile_details.js';

const NAME_MAX = 100;
const STATUS_MAX = 128;

export class Profile {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.name = h('input', { 'data-testid': 'display-name', maxlength: NAME_MAX, autocomplete: 'name', dir: 'auto' });
    this.details = new ProfileDetails();
    this.status = h('input', { 'data-testid': 'status-text', maxlength: STATUS_MAX, dir: 'auto', placeholder: t('profile.status.hint') });
    this.until = h('input', { type: 'date', 'data-testid': 'status-until' });
    this.time = h('input', { type: 'time', 'data-testid': 'status-time' });
    this.file = h('input', { type: 'file', accept: 'image/*', hidden: true, 'data-testid': 'picture-file', onchange: () => this.show(this.file.files[0] ?? null) });
    const choose = h('button', { type: 'button', 'data-testid': 'picture-choose', onclick: () => this.file.click() }, t('profile.picture'));
    this.none = h('button', { type: 'button', class: 'link', 'data-testid': 'picture-remove', onclick: () => this.show(null) }, t('profile.picture.remove'));
    this.picture = h('div', { class: 'picture-row' }, this.file, choose, this.none);
    const fields = { display_name: textField(this.name), ...this.details.fields, status: textField(this.status), day: textField(this.until), time: textField(this.time) };
    this.form = new LiveForm('profile', fields, (changes) => this.save(changes));
    const field = (key, input) => h('label', { class: 'field' }, h('span', {}, t(key)), input);
    this.element = h(
      'form',
      { class: 'panel', hidden: true, ...this.form.onSubmit },
      h('h2', {}, t('profile.title')),
      this.picture,
      field('profile.name', this.name),
      this.details.element,
      field('profile.status', this.status),
      h('div', { class: 'two' }, field('profile.until', this.until), field('profile.time', this.time)),
      this.form.result,
      h('button', { type: 'submit', class: 'primary', 'data-testid': 'profile-save' }, t('profile.save')),
    );
  }

  update() {
    const { store, people, clock } = this.app;
    const name = store.me?.name ?? '';
    const { display_name = '', job_title = '', time_zone = '', status = '', status_until } = people.known.get(name) ?? {};
    const is_over = Date.parse(status_until) <= clock.now();
    const [day, time] = status_until && !is_over ? fieldsOf(new Date(status_until)) : ['', ''];
    this.form.draw({ display_name, job_title, time_zone, status: is_over ? '' : status, day, time });
    show(this.none, Boolean(people.picture(name)));
  }

  /** Has others see this picture, or none any more. @param {File | null} chosen */
  async show(chosen) {
    await this.form.run(() => this.app.talk.faces.show(chosen));
    this.file.value = '';
  }

  async save({ status, day, time, ...texts }) {
    const profile = Object.fromEntries(Object.entries(texts).map(([key, text]) => [key, text.trim()]));
    // A status and its end are one value.
    await this.app.team.introduce((status ?? day ?? time) === undefined ? profile : { ...profile, ...this.readStatus() });
    this.update();
  }

  readStatus() {
    const status = this.status.value.trim();
    // A day alone means its end, and a time alone means today.
    const end = status && (this.until.value || this.time.value) && localTime(this.until.value || fieldsOf(new Date())[0], this.time.value || '23:59');
    if (end && end <= this.app.clock.now()) throw new ApiError(400, 'time_invalid');
    return end ? { status, status_until: end.toISOString() } : { status };
  }
}
