// Times that the user types or picks, in the browser's time zone.

import { ApiError } from './api.js';
import { locale } from './words.js';

export const MINUTE_MS = 60_000;
const MORNING = '09:00';
/** The minutes in a unit, by its spellings. @type {[RegExp, number][]} */
const UNITS = [[/^(m|mins?|minute[sn]?)$/i, 1], [/^(h|hrs?|hours?|stunden?)$/i, 60], [/^(d|days?|tag|tagen)$/i, 1_440], [/^(w|weeks?|wochen?)$/i, 10_080]];
const CLOCK = String.raw`(?<hour>\d\d?)(?=:\d\d| ?[ap]m)(?::(?<minute>\d\d))?(?: ?(?<half>[ap])m)?`;
const PHRASES = [String.raw`in (?<count>\d{1,5}) ?(?<unit>[a-z]+)`, `(?<tomorrow>tomorrow|morgen)(?: (?:at |um )?${CLOCK})?`, `(?:at|um) ${CLOCK}(?<tomorrow> tomorrow)?`];
/** Words that may belong to a time which `parseReminder` does not know. */
const TIME_WORDS = /\b(?:(?:at|um|am|on) \d|every\b|jeden\b|next\b|[a-z]+(?:day|tag)\b|mittwoch|tomorrow|morgen)/i;

/** @param {number} number */
function two(number) {
  return String(number).padStart(2, '0');
}

/** The values of a date input and a time input. @param {Date} date @returns {[string, string]} */
export function fieldsOf(date) {
  return [`${date.getFullYear()}-${two(date.getMonth() + 1)}-${two(date.getDate())}`, `${two(date.getHours())}:${two(date.getMinutes())}`];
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
  return new Date(time).toLocaleString(locale(), { weekday: 'short', month: 'short', day: 'numeric', hour: 'numeric', minute: '2-digit' });
}

/**
 * Splits the text of `/remind` into a time, at its start or end, and the rest. The time is null if it is unclear.
 * @param {string} typed
 * @param {Date} now
 * @returns {{text: string, at: Date | null}}
 */
export function parseReminder(typed, now) {
  const whole = typed.replace(/^(me|mich)(\s+|$)/i, '');
  const patterns = PHRASES.flatMap((phrase) => [new RegExp(`^${phrase}\\s+(?<rest>.+)$`, 'is'), new RegExp(`^(?<rest>.+?)\\s${phrase}$`, 'is')]);
  const found = patterns.map((pattern) => pattern.exec(whole)?.groups).find((parts) => parts && !TIME_WORDS.test(parts.rest));
  const at = found ? timeOf(found, now) : null;
  return { text: (found && at ? found.rest : whole).replace(/^to /i, ''), at };
}

/** @param {Record<string, string>} parts @param {Date} now */
function timeOf({ count, unit, tomorrow, hour, minute = '00', half }, now) {
  if (count) {
    const minutes = UNITS.find(([spelling]) => spelling.test(unit))?.[1];
    return minutes ? new Date(now.getTime() + Number(count) * minutes * MINUTE_MS) : null;
  }
  const hours = half ? (Number(hour) % 12) + (half.toLowerCase() === 'p' ? 12 : 0) : Number(hour);
  if (hours > 23 || Number(minute) > 59) return null;
  const time = hour ? `${two(hours)}:${minute}` : MORNING;
  return daysLater(now, tomorrow || time <= fieldsOf(now)[1] ? 1 : 0, time);
}
