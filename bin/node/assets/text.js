// Texts from people, made fit to be shown: whatever would turn the direction of its surroundings round, or
// cannot be seen, comes out visible.

import { isNeededJoiner } from './formatting/joiners.js';
import { locale, t } from './words.js';

// The flag of a region, as of Wales, is taken whole; without a flag such tags are words that nobody sees.
const HIDDEN = /\u{1f3f4}[\u{e0030}-\u{e0039}\u{e0061}-\u{e007a}]{3,6}\u{e007f}|[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u061c\u200b-\u200f\u2028-\u202e\u2060-\u2069\ufeff\u{e0000}-\u{e007f}]/gu;
const TURNING = /\u{1f3f4}[\u{e0030}-\u{e0039}\u{e0061}-\u{e007a}]{3,6}\u{e007f}|[\u0000-\u0008\u000b\u000c\u000e-\u001f\u007f-\u009f\u202a-\u202e\u2066-\u2069\u{e0000}-\u{e007f}]/gu;

/**
 * A name or a topic on one line: what could not be seen is shown by its number.
 * @param {string} text
 */
export function visible(text) {
  return text.replace(HIDDEN, (hidden, at) => (isNeededJoiner(text, at) ? hidden : code(hidden)));
}

/**
 * A message's text: lines and joined emoji stay, what turns the direction round is shown.
 * @param {string} text
 */
export function harmless(text) {
  return text.replace(/\r\n?/g, '\n').replace(TURNING, code);
}

function code(character) {
  // A flag: everything else is one character.
  if (character.length > 2) return character;
  const number = character.codePointAt(0) ?? 0;
  return `\u27e8U+${number.toString(16).toUpperCase().padStart(4, '0')}\u27e9`;
}

/**
 * One or two letters that stand for a name.
 * @param {string} name
 */
export function initials(name) {
  const words = name.replace(/^[@#]/, '').split(/[^\p{L}\p{N}]+/u).filter(Boolean);
  const letters = words.length > 1 ? [words[0], words[1]].map((word) => [...word][0]) : [...(words[0] ?? '?')].slice(0, 2);
  return letters.join('').toUpperCase();
}

/** Colours for avatars, as classes of the style sheet. */
export const TINTS = 10;

/**
 * Two tints that depend on the name alone: people with equal initials rarely share both.
 * @param {string} name
 * @returns {[number, number]}
 */
export function tints(name) {
  let hash = 2166136261;
  for (const character of name.replace(/^[@#]/, '')) {
    hash = Math.imul(hash ^ (character.codePointAt(0) ?? 0), 16777619) >>> 0;
  }
  const mixed = Math.imul(hash ^ (hash >>> 15), 2246822519) >>> 0;
  const first = ((hash ^ (hash >>> 13)) >>> 0) % TINTS;
  // Never the first one again: both are to be seen.
  return [first, (first + 1 + ((mixed ^ (mixed >>> 13)) >>> 0) % (TINTS - 1)) % TINTS];
}

/**
 * @param {Date} date
 * @param {Date} now
 */
export function dayName(date, now = new Date()) {
  const days = Math.round((midnight(now) - midnight(date)) / 86_400_000);
  if (days === 0) return t('day.today');
  if (days === 1) return t('day.yesterday');
  /** @type {Intl.DateTimeFormatOptions} */
  const form = { weekday: 'long', day: 'numeric', month: 'long' };
  if (date.getFullYear() !== now.getFullYear()) form.year = 'numeric';
  return date.toLocaleDateString(locale(), form);
}

/** Made once for a language: that takes longer than to use them. @type {Map<string, Intl.DateTimeFormat>} */
const formats = new Map();

/** @param {string} name @param {Intl.DateTimeFormatOptions} form */
function format(name, form) {
  const key = `${locale()} ${name}`;
  const made = formats.get(key) ?? new Intl.DateTimeFormat(locale(), form);
  formats.set(key, made);
  return made;
}

/** @param {Date} date */
export function clockTime(date) {
  return format('clock', { timeStyle: 'short' }).format(date);
}

/** Without the half of the day, where there is little room. */
export function bareTime(date) {
  const kept = format('clock', { timeStyle: 'short' }).formatToParts(date).filter((part) => part.type !== 'dayPeriod');
  return kept.map((part) => part.value).join('').trim();
}

/** The date with its year, and the time. @param {Date} date */
export function datedTime(date) {
  return format('dated', { dateStyle: 'medium', timeStyle: 'short' }).format(date);
}

/** Day and time to the second. @param {Date} date */
export function wholeTime(date) {
  return format('whole', { dateStyle: 'medium', timeStyle: 'medium' }).format(date);
}

function midnight(date) {
  return new Date(date.getFullYear(), date.getMonth(), date.getDate()).getTime();
}

/** Half a character, as it can be pasted, cannot be sent. @param {string} text */
export function wellFormed(text) {
  return new TextDecoder().decode(new TextEncoder().encode(text));
}

const UNITS = ['byte', 'kilobyte', 'megabyte', 'gigabyte', 'terabyte'];

/** How large a file is, with the same figure as the nodes and `chatctl`: binary units, rounded down. @param {number} bytes */
export function size(bytes) {
  const step = Math.min(UNITS.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const digits = Math.floor((10 * bytes) / 1024 ** step) / 10;
  return digits.toLocaleString(locale(), { style: 'unit', unit: UNITS[step], unitDisplay: step === 0 ? 'long' : 'short' });
}

/**
 * The placeholder for the text of a deleted message.
 * @param {{hidden?: boolean}} message
 */
export function deletedText({ hidden }) {
  return t(hidden ? 'message.hidden' : 'message.deleted');
}
