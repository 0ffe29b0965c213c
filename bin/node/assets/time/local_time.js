// Times that the user types or picks, in the browser's time zone.

import { ApiError } from '../api.js';
import { locale } from '../words.js';

export const MINUTE_MS = 60_000;
const MORNING = '09:00';

/** @param {number} number */
export function twoDigits(number) {
  return String(number).padStart(2, '0');
}

/** The values of a date input and a time input. @param {Date} date @returns {[string, string]} */
export function fieldsOf(date) {
  return [
    `${date.getFullYear()}-${twoDigits(date.getMonth() + 1)}-${twoDigits(date.getDate())}`,
    `${twoDigits(date.getHours())}:${twoDigits(date.getMinutes())}`,
  ];
}

/** The reverse. It throws for a time that a clock change skips. @param {string} day @param {string} time */
export function localTime(day, time) {
  const date = new Date(`${day}T${time}`);
  if (Number.isNaN(date.getTime())) throw new ApiError(400, 'time_invalid');
  if (fieldsOf(date)[1] !== time) throw new ApiError(400, 'time_skipped');
  return date;
}

/** @param {Date} now @param {number} days @param {string} [time] */
export function daysLater(now, days, time = MORNING) {
  return localTime(fieldsOf(new Date(now.getFullYear(), now.getMonth(), now.getDate() + days, 12))[0], time);
}

/** @param {string | Date} time */
export function fullTime(time) {
  const date = new Date(time);
  const year = date.getFullYear() === new Date().getFullYear() ? undefined : 'numeric';
  return date.toLocaleString(locale(), {
    weekday: 'short',
    year,
    month: 'short',
    day: 'numeric',
    hour: 'numeric',
    minute: '2-digit',
  });
}

/** Moves the first time of a reminder for weekdays off the weekend. @param {Date} at @param {string} [every] */
export function firstOccurrence(at, every) {
  const days = every === 'weekday' ? [1, 0, 0, 0, 0, 0, 2][at.getDay()] : 0;
  return days === 0 ? at : daysLater(at, days, fieldsOf(at)[1]);
}

/** The first time after `now` of a rule that was due at `at`. @param {Date} at @param {string} every @param {Date} now */
export function nextOccurrence(at, every, now) {
  const next = new Date(now.getFullYear(), now.getMonth(), now.getDate(), at.getHours(), at.getMinutes());
  const isSkipped = () =>
    every === 'week' ? next.getDay() !== at.getDay() : every === 'weekday' && next.getDay() % 6 === 0;
  for (let days = 1; next <= now || isSkipped(); days += 1) {
    next.setFullYear(now.getFullYear(), now.getMonth(), now.getDate() + days);
    next.setHours(at.getHours(), at.getMinutes());
  }
  return next;
}

/** The name of the browser's time zone. */
export function zoneName() {
  return Intl.DateTimeFormat().resolvedOptions().timeZone;
}
