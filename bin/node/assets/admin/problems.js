// Tells admins why a bot, an invite or a sign-in does not work, and whom a setting would lock out.

import { h, say, show } from '../dom.js';
import { visible } from '../text.js';
import { maybe, sentence, t } from '../words.js';
import { confirm } from '../view/dialogs.js';

/** @typedef {import('../app.js').App} App */
/** @typedef {{code: string, message: string}} Problem */

/** The people that a warning names. */
const NAMED_MAX = 10;

/** @returns {HTMLElement} */
export function problemLine() {
  return h('small', { class: 'error problem', 'data-testid': 'problem', hidden: true });
}

/**
 * @param {HTMLElement} line
 * @param {Problem | undefined} problem
 * @param {string} [cause] the words of the relay or the provider
 */
export function showProblem(line, problem, cause) {
  const parts = [problem && (maybe(`problem.${problem.code}`) ?? sentence(problem.message)), cause && sentence(cause)];
  say(line, visible(parts.filter(Boolean).join(' ')));
  show(line, line.textContent !== '');
}

/**
 * Returns a sentence with the people who are in a state, or nothing.
 * @param {App} app
 * @param {string} state
 */
export async function affectedPeople(app, state) {
  /** @type {{items: {name: string}[], next?: string}} */
  const { items, next } = await app.get(`/v1/users?state=${state}&limit=${NAMED_MAX}`).catch(() => ({ items: [] }));
  return items.length > 0
    ? t(next ? 'problem.affected_more' : 'problem.affected', { names: items.map(({ name }) => `@${name}`).join(', ') })
    : '';
}

/**
 * Offers to remove a guest from the private channels that the admin cannot see, if there are any.
 * @param {App} app
 * @param {{name: string, hidden_channels?: number}} guest
 */
export async function offerToLeaveHidden(app, { name, hidden_channels: n }) {
  if (n && (await confirm({ title: t('hidden.count', { n }), text: t('hidden.ask', { name }), act: t('hidden.act') })))
    await app.team.change(name, { leave_hidden_channels: true });
}
