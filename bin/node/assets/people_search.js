// Finds people by username or display name, in any script.

import { hasFollowLevel } from './levels.js';

/** @typedef {{name: string, display_name?: string, suspended?: boolean}} Person */

/** Scripts that do not put spaces between the parts of a name. */
const UNSPACED = /[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Hangul}\p{sc=Thai}]/u;

/**
 * Removes case and accents.
 * @param {string} text
 */
function fold(text) {
  return text.normalize('NFKD').replace(/\p{M}/gu, '').toLowerCase().normalize('NFC');
}

/**
 * Whether the username, or a word of the display name, begins with the query.
 * @param {Person} person
 * @param {string} query
 */
export function matchesPerson({ name, display_name = '' }, query) {
  const [wanted, shown] = [fold(query), fold(display_name)];
  if (name.startsWith(wanted) || ` ${shown}`.includes(` ${wanted}`) || shown.includes(`-${wanted}`)) return true;
  return UNSPACED.test(wanted) && shown.includes(wanted);
}

/**
 * Returns the matching people among those already loaded. Suspended users come last.
 * @param {import('./app.js').App} app
 * @param {string} query
 * @returns {Person[]}
 */
export function knownPeople(app, query) {
  const all = [...app.people.known].map(([name, profile]) => ({ ...profile, name }));
  // A guest also knows the names of former members from their messages, but cannot reach them.
  const isReachable = (/** @type {string} */ name) => name !== 'deleted user' && (!app.team?.is_guest || app.people.isListed(name));
  const found = all.filter((person) => isReachable(person.name) && matchesPerson(person, query));
  return found.sort((one, other) => Number(one.suspended ?? false) - Number(other.suspended ?? false) || one.name.localeCompare(other.name));
}

/**
 * Returns the matching people. In a team too large to be loaded whole, this asks a node first.
 * @param {import('./app.js').App} app
 * @param {string} query without `@`
 * @param {number} limit
 * @returns {Promise<Person[]>}
 */
export async function findPeople(app, query, limit) {
  if (query !== '' && !app.people.is_complete && hasFollowLevel(app)) {
    const page = await app.get(`/v1/users?q=${encodeURIComponent(query)}&limit=${limit}`).catch(() => ({ items: [] }));
    for (const person of page.items) app.people.learn(person);
  }
  return knownPeople(app, query).slice(0, limit);
}
