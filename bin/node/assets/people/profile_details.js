// The job title and the time zone of a profile.

import { h } from '../dom.js';
import { locale, t } from '../words.js';
import { field } from '../ui/forms.js';
import { choiceField, textField } from '../ui/live_form.js';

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
  constructor() {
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
    this.fields = { job_title: textField(this.title), time_zone: choiceField(this.zone, zones) };
  }
}

/** The browser's own zone is the likely choice, so it comes early. @param {string} current */
function zones(current) {
  const all = ['', Intl.DateTimeFormat().resolvedOptions().timeZone, current, ...Intl.supportedValuesOf('timeZone')];
  return [...new Set(all)].map((value) => [value, value.replaceAll('_', ' ') || t('profile.zone.none')]);
}
