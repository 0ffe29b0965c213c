// Reads the text of `/remind`. A time is understood whole, or the user is asked.
//
// The parts of a time are taken from both ends of the text. If they contradict each other, or what is left may belong to
// the time as well, the result is only a suggestion.

import { ApiError } from '../api.js';
import {
  EVENING,
  LANGUAGES,
  MONTHS,
  NEAR_DAYS,
  NEIGHBOR_WORDS,
  PHRASES,
  REPEATS,
  TIME_WORDS,
  UNITS,
  WEEKDAYS,
} from './time_phrases.js';
import { MINUTE_MS, daysLater, fieldsOf, firstOccurrence, localTime, twoDigits } from '../time/local_time.js';

/** @typedef {Record<string, string | undefined>} Parts */
/** `at` is null if the user must be asked, and `suggestion` is then what was understood. `to` is the channel to post in. @typedef {{to?: string, text: string, at: Date | null, every?: string, suggestion?: Date}} Reminder */

const DEFAULT_HOUR = 9;
/** Without `am`, `pm` or a leading zero, an hour before this one is as likely to mean the afternoon. */
const EARLY_HOUR = 7;

/**
 * @param {string} typed
 * @param {Date} now
 * @param {{me: string, isPerson: (name: string) => boolean, isChannel?: (label: string) => boolean, language?: string}} names
 * @returns {Reminder}
 */
export function parseReminder(typed, now, { me, isPerson, isChannel, language = 'en' }) {
  const isKnown = LANGUAGES.includes(language);
  const [, first = '', afterFirst = ''] = /^(\S*)\s*(.*)$/s.exec(typed) ?? [];
  const name = first.normalize('NFKC').toLowerCase();
  const to = name.replace(/[,:]$/, '');
  // `#4711` is more likely a ticket than a channel.
  if (/^#\p{L}/u.test(to) || isChannel?.(to)) return { to, ...parseTime(afterFirst, now, isKnown) };
  const isForMe = ['me', 'mich', '@me', me, `@${me}`].includes(name);
  if (!isForMe && (/^@\p{L}/u.test(name) || (isPerson(name) && /^to\s/i.test(afterFirst))))
    throw new ApiError(400, 'remind_others');
  return parseTime(isForMe ? afterFirst : typed, now, isKnown);
}

/**
 * @param {string} whole
 * @param {Date} now
 * @param {boolean} isKnown whether the user's language is understood. Otherwise any other word may belong to the time.
 * @returns {Reminder}
 */
function parseTime(whole, now, isKnown) {
  const { parts, rest, isClear: isWhole } = takeParts(whole);
  // Without `on`, a year or a time, `2.1.` is as likely a version.
  const isClear = isWhole && (parts.bare === undefined || (parts.year ?? parts.hour) !== undefined);
  const [text, unclear] = [rest, whole].map((it) => it.replace(/^to /i, ''));
  if (Object.keys(parts).length === 0) return { text: unclear, at: null };
  const every = parts.weekly
    ? 'week'
    : Object.keys(REPEATS)[
        indexIn(
          Object.values(REPEATS).map((it) => it.replace(/\(\?=.*/, '')),
          parts.repeat,
        )
      ];
  const { at, isExact } = timeOf(parts, now, every);
  if (isKnown && isClear && isExact && at && text !== '') return { text, at, ...(every && { every }) };
  return { text: isClear && at ? text : unclear, at: null, ...(at && { suggestion: at }), ...(every && { every }) };
}

/** @param {string} text */
function takeParts(text) {
  /** @type {Parts} */
  const parts = {};
  let [rest, isClear] = [text.trim(), true];
  for (const [before, after] of [
    ['^', String.raw`(?:[,:]?\s+|$)`],
    [String.raw`,?\s+`, '[.!]?$'],
  ]) {
    const patterns = PHRASES.map((phrase) => new RegExp(before + phrase + after, 'iu'));
    const longest = () =>
      patterns
        .map((pattern) => pattern.exec(rest))
        .filter((it) => it !== null)
        .sort((one, other) => other[0].length - one[0].length)[0];
    const { length } = rest;
    for (let found = longest(); found; found = longest()) {
      const named = Object.entries(found.groups ?? {}).filter(([, value]) => value !== undefined);
      isClear &&= named.every(([key]) => !(key in parts));
      for (const [key, value] of named) parts[key] = value.toLowerCase();
      rest = rest.slice(0, found.index) + rest.slice(found.index + found[0].length);
    }
    const neighbor = rest.split(/\s+/).at(before === '^' ? 0 : -1);
    isClear &&= rest.length === length || indexIn([NEIGHBOR_WORDS], neighbor?.replace(/[,()]/g, '')) < 0;
  }
  return {
    parts,
    rest,
    isClear: isClear && !new RegExp(`(?<![\\p{L}\\d])(?:${TIME_WORDS})(?![\\p{L}\\d])`, 'iu').test(rest),
  };
}

/** @param {string[]} patterns @param {string | undefined} word */
function indexIn(patterns, word) {
  return patterns.findIndex((pattern) => word !== undefined && new RegExp(`^(?:${pattern})$`, 'iu').test(word));
}

/**
 * @param {Parts} parts
 * @param {Date} now
 * @param {string | undefined} every
 * @returns {{at: Date | null, isExact: boolean}}
 */
function timeOf(parts, now, every) {
  const { duration, halfHour, near, thisDay, day, weekday, hour, noon, daypart, repeat, weekly } = parts;
  const [minutes, hours, days, weeks] = halfHour ? [30, 0, 0, 0] : amountsOf(duration ?? '');
  const isRelative = minutes + hours > 0;
  const clock = clockOf(parts);
  const dayParts = [duration, halfHour, near, thisDay, day ?? weekday].filter(Boolean).length;
  const hasClock = Boolean(hour ?? noon ?? daypart);
  const isContradictory =
    dayParts > 1 ||
    (isRelative && (hasClock || every)) ||
    (repeat && weekly) ||
    (weekday && repeat && every !== 'week');
  if (!clock || isContradictory) return { at: null, isExact: false };
  let at;
  if (duration || halfHour) {
    // Days are calendar days, which keep the time of day through a clock change.
    const later = days + weeks === 0 ? now : daysLater(now, days + 7 * weeks, hasClock ? clock.time : fieldsOf(now)[1]);
    at = new Date(later.getTime() + (minutes + 60 * hours) * MINUTE_MS);
  } else if (day) {
    at = dateOf(parts, now, clock.time);
  } else {
    const ahead = weekday ? (indexIn(WEEKDAYS, weekday) + 7 - now.getDay()) % 7 : Math.max(0, indexIn(NEAR_DAYS, near));
    const hasPassed = ahead === 0 && clock.time <= fieldsOf(now)[1] && !near && !thisDay;
    at = daysLater(now, hasPassed ? (weekday ? 7 : 1) : ahead, clock.time);
  }
  if (!at || at <= now || (weekday && at.getDay() !== indexIn(WEEKDAYS, weekday))) return { at: null, isExact: false };
  return { at: firstOccurrence(at, every), isExact: clock.isExact && (every !== 'week' || dayParts > 0) };
}

/** The minutes, hours, days and weeks of a duration. @param {string} duration */
function amountsOf(duration) {
  const amounts = [0, 0, 0, 0];
  for (const [, number, unit] of duration.matchAll(
    new RegExp(`(?:(\\d+) ?|\\b\\p{L}+ )(${UNITS.join('|')})(?!\\p{L})`, 'gu'),
  )) {
    amounts[indexIn(UNITS, unit)] += Number(number ?? 1);
  }
  return amounts;
}

/** @param {Parts} parts @returns {{time: string, isExact: boolean} | null} null for a time that does not exist */
function clockOf({ hour, minute, half, uhr, noon, daypart }) {
  const isLate = indexIn([EVENING], daypart) === 0;
  if (hour === undefined)
    return { time: `${twoDigits(noon ? 12 : isLate ? 18 : DEFAULT_HOUR)}:00`, isExact: noon ? !daypart : !isLate };
  const number = Number(hour);
  if (noon || number > (half ? 12 : 23) || (half && number === 0) || Number(minute) > 59) return null;
  const hours = half ? (number % 12) + (half === 'p' ? 12 : 0) : isLate && number < 12 ? number + 12 : number;
  const is24Hour =
    number > 12 || hour.startsWith('0') || Boolean(uhr) || (minute !== undefined && number >= EARLY_HOUR);
  // `Tonight at 1` and `tonight at 12` are on the next day.
  const isExact = daypart
    ? isLate === hours >= 12 && number !== 12 && !(daypart === 'tonight' && hours < 17)
    : Boolean(half) || is24Hour;
  return { time: `${twoDigits(hours)}:${minute ?? '00'}`, isExact };
}

/** A date without a year is its next occurrence. @param {Parts} parts @param {Date} now @param {string} time */
function dateOf({ year, month = '', day }, now, time) {
  const monthAndDay = `${twoDigits(Number(month) || indexIn(MONTHS, month) + 1)}-${twoDigits(Number(day))}`;
  const hasPassed = `${now.getFullYear()}-${monthAndDay},${time}` <= fieldsOf(now).join();
  const date = `${year ?? now.getFullYear() + Number(hasPassed)}-${monthAndDay}`;
  return fieldsOf(new Date(`${date}T12:00`))[0] === date ? localTime(date, time) : null;
}
