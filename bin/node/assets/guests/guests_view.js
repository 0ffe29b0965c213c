// The note that a channel has guests, and the form for the end of a guest's access.

import { h, icon, say, show } from '../dom.js';
import { t } from '../words.js';
import { field, input } from '../ui/forms.js';
import { openLiveForm, textField } from '../ui/live_form.js';

/** @typedef {import('../app.js').App} App */

const DAY_MS = 86_400_000;
/** The nodes accept an end within a year, and access lasts until the end of the chosen day. */
const DAYS_AHEAD_MAX = 363;

/** The line below a conversation's header that warns members of guests. */
export class GuestNote {
  /** @param {App} app */
  constructor(app) {
    this.app = app;
    this.text = h('span');
    this.element = h(
      'p',
      { class: 'guest-note', 'data-testid': 'has-guests', hidden: true },
      icon('eye', 16),
      this.text,
    );
  }

  /** @param {string} label */
  update(label) {
    const channel = this.app.channels.get(label);
    show(this.element, channel?.has_guests === true && !this.app.team.is_guest);
    say(this.text, t(channel?.people ? 'guest.in_group' : 'guest.in_channel'));
  }
}

/** The value of a date input for a time, in the browser's time zone. @param {number} time in milliseconds */
function dayOf(time) {
  return new Date(time - new Date(time).getTimezoneOffset() * 60_000).toISOString().slice(0, 10);
}

/** The last minute of a day in the browser's time zone. @param {string} day the value of a date input, or empty */
export function endOf(day) {
  return day ? new Date(`${day}T23:59`).toISOString() : undefined;
}

/** @param {App} app */
export function endField({ clock }) {
  const range = { min: dayOf(clock.now()), max: dayOf(clock.now() + DAYS_AHEAD_MAX * DAY_MS) };
  return field(
    t('guest.end.label'),
    input('day', { type: 'date', required: false, 'data-testid': 'guest-end', ...range }),
    t('guest.end.note'),
  );
}

/**
 * Sets, changes or removes the end of a guest's access.
 * @param {App} app
 * @param {string} name
 * @param {() => string | undefined} until returns the current end
 * @param {() => unknown} onChange
 * @param {boolean} [unsuspends] whether the same request unsuspends the guest
 */
export function openGuestEnd(app, name, until, onChange, unsuspends = false) {
  const content = endField(app);
  const day = /** @type {HTMLInputElement} */ (content.querySelector('input'));
  const form = {
    title: t('guest.end.title', { name }),
    action: t(unsuspends ? 'team.readmit' : 'channel.save'),
    content: [content],
    fields: { day: textField(day) },
    current() {
      const end = Date.parse(until() ?? '');
      return { day: end > app.clock.now() ? dayOf(end) : '' };
    },
  };
  openLiveForm(app, form, async (changes) => {
    if (!('day' in changes) && !unsuspends) return;
    await app.team.change(name, { until: endOf(day.value) ?? 'never', ...(unsuspends && { suspended: false }) });
    onChange();
  });
}
