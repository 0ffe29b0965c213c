// What nodes find in the texts, for a box in which somebody types.

import { native, reason, sentence, t } from './words.js';

const PAGE = 20;
/** A day in a search, where it stands for itself. */
const DAY = /(^|\s)(before|after|on):(\d{4}-\d{2}-\d{2})(?=\s|$)/gi;

/** Is there enough to look for, and not a name alone? @param {string} text */
export function isSearch(text) {
  if (/^[@#]\S*$/.test(text)) return false;
  const letters = [...text].filter((c) => /[\p{L}\p{N}\p{So}]/u.test(c));
  return letters.length > 1 || letters.some((c) => c > '\u02af');
}

/** A day begins when it does here, and not in Greenwich. @param {string} text */
export function withDaysOfHere(text) {
  return text.replace(DAY, (whole, gap, name, day) => {
    const begins = new Date(`${day}T00:00:00`);
    return Number.isNaN(begins.getTime()) ? whole : `${gap}${name}:${begins.toISOString()}`;
  });
}

/**
 * The next messages that are found, newest first. Nodes rest now and then, also where they have found nothing yet.
 * @param {import('./app.js').App} app
 * @param {string} text
 * @param {string | null} next where the page before ended
 * @param {() => boolean} isWanted does anybody still wait for it?
 * @param {number} [limit]
 * @returns {Promise<{items: any[], next: string | null}>}
 */
export async function seek(app, text, next, isWanted, limit = PAGE) {
  const asked = `/v1/search?limit=${limit}&q=${encodeURIComponent(withDaysOfHere(text))}`;
  for (;;) {
    const page = await app.get(next === null ? asked : `${asked}&next=${next}`);
    if (page.items.length > 0 || page.next === null || !isWanted()) return page;
    next = page.next;
  }
}

/** Describes a failed search. For an invalid query, it adds the node's advice on the syntax. @param {any} error */
export function searchError(error) {
  return error.code === 'search_malformed' ? `${reason(error)} ${native(error.hint) ? sentence(error.hint) : t('search.syntax')}` : reason(error);
}
