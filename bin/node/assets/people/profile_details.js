// The job title and the time zone of a profile.

import { h } from '../dom.js';
import { locale, t } from '../words.js';
import { field } from '../ui/forms.js';

/** @typedef {import('../app.js').App} App */

const JOB_TITLE_MAX = 100;

/** A person's time of day, or nothing if they have no time zone that this browser knows. @param {App} app @param {string} name */
export function localTimeOf({ people, clock }, name) {
  const timeZone = people.known.get(name)?.time_zone;
  try {
    return timeZone
      ? t('profile.local_time', {
          time: new Date(clock.now()).toLocaleTimeString(locale(), { timeStyle: 'short', timeZone }),
        })
      : '';
  } catch {
    return '';
  }
}

export class ProfileDetails {
  /** @param {App} app */
  constructor(app) {
    this.app = app;
    this.title = h('input', {
      'data-testid': 'job-title',
      maxlength: JOB_TITLE_MAX,
      autocomplete: 'organization-title',
      dir: 'auto',
    });
    this.zone = h('select', { 'data-testid': 'time-zone' });
    this.element = h(
      'div',
      { class: 'two profile-details' },
      field(t('profile.job_title'), this.title),
      field(t('profile.zone'), this.zone),
    );
  }

  fill() {
    const { job_title = '', time_zone = '' } = this.app.people.known.get(this.app.store.me?.name ?? '') ?? {};
    // The browser's own zone is the likely choice, so it comes early.
    const zones = new Set([
      '',
      Intl.DateTimeFormat().resolvedOptions().timeZone,
      time_zone,
      ...Intl.supportedValuesOf('timeZone'),
    ]);
    this.zone.replaceChildren(
      ...[...zones].map((value) => h('option', { value }, value.replaceAll('_', ' ') || t('profile.zone.none'))),
    );
    [this.title.value, this.zone.value] = [job_title, time_zone];
  }

  /** The fields for `PATCH /v1/me`. */
  get values() {
    return { job_title: this.title.value.trim(), time_zone: this.zone.value };
  }
}
