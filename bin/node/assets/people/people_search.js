// Finds people by username, display name or job title. The node has the same rule in `name_query.rs`.

import { classOf, normalize } from '../search/spelling.js';

/** @typedef {{name: string, display_name?: string, job_title?: string, suspended?: boolean}} Person */

/** The texts whose spellings are cached. Every keystroke compares the names of everybody who is loaded. */
const CACHED_TEXTS_MAX = 20_000;
/** @type {Map<string, string[]>} */
const cache = new Map();

/** Returns the two normalized spellings of a text. @param {string} text */
function spellings(text) {
  if (cache.size >= CACHED_TEXTS_MAX) cache.clear();
  const found = cache.get(text) ?? [false, true].map((isSpelledOut) => normalize(text, isSpelledOut).text);
  cache.set(text, found);
  return found;
}

/**
 * Whether each word of the query begins a word of the username, the display name or the job title.
 * @param {Person} person
 * @param {string} query
 */
export function matchesPerson({ name, display_name = '', job_title = '' }, query) {
  const [plain, spelled] = spellings(query).map((text) => text.match(/[^ ]+/g));
  // Punctuation alone would match everybody.
  if (!plain || !spelled) return query.trim() === '';
  const texts = [name, display_name, job_title].flatMap(spellings).join(' ');
  const occurs = (/** @type {string} */ word) =>
    texts.includes(classOf([...word][0]) === 'unspaced' ? word : ` ${word}`);
  return plain.every((word, at) => occurs(word) || occurs(spelled[at]));
}

/**
 * Like `matchesPerson`, without the job title.
 * @param {Person} person
 * @param {string} query
 */
export function matchesName({ name, display_name }, query) {
  return matchesPerson({ name, display_name }, query);
}

/**
 * Returns the matching people among those already loaded. Names come before job titles, and suspended users last.
 * @param {import('../app.js').App} app
 * @param {string} query
 * @returns {Person[]}
 */
export function knownPeople(app, query) {
  const all = [...app.people.known].map(([name, profile]) => ({ ...profile, name }));
  // A guest also knows the names of former members from their messages, but cannot reach them.
  const isReachable = (/** @type {string} */ name) =>
    name !== 'deleted user' && (!app.team?.is_guest || app.people.isListed(name));
  const found = all.filter((person) => isReachable(person.name) && matchesPerson(person, query));
  const ranks = new Map(
    found.map((person) => [person, (person.suspended ? 2 : 0) + Number(!matchesName(person, query))]),
  );
  return found.sort(
    (one, other) => Number(ranks.get(one)) - Number(ranks.get(other)) || one.name.localeCompare(other.name),
  );
}

/**
 * Returns the matching people. In a team too large to be loaded whole, this asks a node first.
 * @param {import('../app.js').App} app
 * @param {string} query without `@`
 * @param {number} limit
 * @returns {Promise<Person[]>}
 */
export async function findPeople(app, query, limit) {
  /** @returns {Promise<Person[]>} */
  const load = async (filter = '') => {
    const { items } = await app
      .get(`/v1/users?q=${encodeURIComponent(query)}&limit=${limit}${filter}`)
      .catch(() => ({ items: [] }));
    for (const person of items) app.people.learn(person);
    return items;
  };
  if (query !== '' && !app.people.is_complete && app.has_session) {
    const page = await load();
    // A page is ordered by username, so job titles may have crowded out names.
    if (page.length === limit && !page.every((person) => matchesName(person, query))) await load('&names_only=true');
  }
  return knownPeople(app, query).slice(0, limit);
}
