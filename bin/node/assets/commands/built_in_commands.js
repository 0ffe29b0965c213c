// The slash commands that every team has. A registered command with the same name takes precedence.

import { ApiError } from '../api.js';
import { address } from '../histories.js';
import { pollText } from '../polls/poll.js';
import { confirmBroadcast } from '../composer/broadcast.js';
import { addPeople, leaveChannel } from '../channels/membership.js';
import { remind } from '../scheduled/schedule_dialog.js';

/** @typedef {import('../app.js').App} App */
/** Resolves to false if the user cancels. @typedef {(app: App, label: string, text: string, composer: import('../view/composer.js').Composer) => Promise<unknown>} BuiltIn */

/** @type {Map<string, BuiltIn>} */
const BUILT_IN = new Map([
  ['dm', sendDirect],
  [
    'invite',
    async (app, label, text) =>
      addPeople(
        app,
        label,
        required(text)
          .split(/[\s,]+/)
          .map(username),
      ),
  ],
  ['topic', async (app, label, text) => app.team.setChannel(channel(label), { topic: required(text) })],
  ['status', (app, _label, status) => app.team.introduce({ status })],
  ['remind', (app, _label, text) => remind(app, text)],
  ['poll', sendPoll],
  ['leave', async (app, label) => leaveChannel(app, channel(label))],
]);
const NOT_FOR_GUESTS = ['invite', 'topic'];

/** The commands that the user can run, by name. @param {App} app */
export function builtInCommands({ team }) {
  return new Map([...BUILT_IN].filter(([name]) => !team.is_guest || !NOT_FOR_GUESTS.includes(name)));
}

/** @type {BuiltIn} */
async function sendDirect(app, _label, text, composer) {
  const { uploads } = composer.tray;
  const [, user, message] = /^(@\S+)\s*(.*)$/s.exec(text) ?? [];
  const to = `@${username(required(user))}`;
  // This fails for an unknown user, so that the text stays where it can be corrected.
  if (!app.people.known.has(to.slice(1))) await app.get(`${address(to)}/messages?limit=1`);
  if ((message !== '' || uploads.length > 0) && !app.outbox.add({ to, text: message, uploads })) return false;
  app.go(to);
  return true;
}

/** @type {BuiltIn} */
async function sendPoll(_app, _label, typed, composer) {
  const [text, { draft }] = [pollText(typed), composer];
  if ((await confirmBroadcast(composer, text)) === false || composer.draft !== draft) return false;
  return composer.on.send({ text, uploads: composer.tray.uploads });
}

/** @param {string} text */
function username(text) {
  return text.replace(/^@/, '').toLowerCase();
}

/** @param {string | undefined} text */
function required(text) {
  if (!text) throw new ApiError(400, 'command_usage');
  return text;
}

/** @param {string} label */
function channel(label) {
  if (!label.startsWith('#')) throw new ApiError(400, 'command_needs_channel');
  return label;
}
