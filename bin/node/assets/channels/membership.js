// Adding people to a conversation and leaving it, with the questions that come first.

import { withHoldNote } from '../admin/legal_hold.js';
import { leavingDeletes } from './deletion.js';
import { address } from '../histories.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { choose, closeAll, confirm } from '../view/dialogs.js';
import { consequences } from '../undo/undo.js';

/** @typedef {import('../app.js').App} App */

/**
 * A new member of a group DM can read its history, so a new group is the default. Returns false if the user cancels.
 * @param {App} app
 * @param {string} label
 * @param {string[]} users
 */
export async function addPeople(app, label, users) {
  const isPair = label.startsWith('@');
  /** @type {string[] | undefined} */
  const people = isPair ? [label.slice(1)] : (await app.get(address(label))).people;
  if (people) {
    const name = visible(users.map((user) => app.people.called(user)).join(', '));
    const question = {
      title: t('group.add', { name }),
      text: t(isPair ? 'group.add.pair' : 'group.add.text', { name }),
      act: t('group.add.act'),
      is_safe: true,
    };
    const answer = await choose(question, isPair ? '' : t('group.add.history'));
    if (answer === null) return false;
    if (answer === 'act') {
      await app.openGroup([...new Set([...people, ...users])]);
      closeAll();
      return true;
    }
  }
  for (const user of users) await app.api.post(`${address(label)}/invites`, { user });
  return true;
}

/**
 * Returns false if the user cancels.
 * @param {App} app
 * @param {string} label
 */
export async function leaveChannel(app, label) {
  const name = visible(app.called(label));
  const isConfirmed = await confirm({
    title: t('leave.ask', { name }),
    text: await leavingText(app, label),
    act: t('leave.act'),
  });
  if (isConfirmed && (await app.quit(label))?.channel_deleted) app.toast(t('undo.left', { name }), label);
  return isConfirmed;
}

/** @param {App} app @param {string} label */
function leavingText(app, label) {
  if (!leavingDeletes(app, label)) return t('leave.text');
  // Guests cannot read the undo period.
  return app.team.is_guest ? withHoldNote(app, t('undo.leave')) : consequences(app, t('leave.last'), t('undo.leave'));
}
