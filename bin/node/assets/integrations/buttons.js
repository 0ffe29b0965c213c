// The buttons of a bot's message. A click is sent at most once, because the bot may have acted on it.

import { ApiError, pause } from '../api.js';
import { h, set } from '../dom.js';
import { harmless, visible } from '../text.js';
import { reason, t } from '../words.js';
import { choose } from '../view/dialogs.js';

/** @typedef {import('../app.js').App} App */
/** @typedef {{id: string, label: string, style?: 'primary' | 'danger', confirm?: string, position?: number}} Button */
/** @typedef {{id: string, conversation: string, buttons?: Button[], type?: string}} Message */
/** @typedef {{ids: string, elements: HTMLElement[], rows: Rows, message: Message}} Group */
/** By the number of cards above it; the row below the whole message has none. @typedef {Map<number | undefined, HTMLElement>} Rows */

/** Longer than a node waits for the bot. */
const CLICK_TIMEOUT_MS = 10_000;
/** A bot can answer, and replace its buttons, between the two clicks of a double click. */
const BUSY_MIN_MS = 600;

/** By message id, the button whose click is in flight. A thread's root is on the screen twice. @type {Map<string, string>} */
const clicking = new Map();
/** By the message's line. @type {WeakMap<HTMLElement, Group>} */
const groups = new WeakMap();

/**
 * Returns a message's buttons in their current state. The elements are kept until the bot replaces the buttons.
 * @param {App} app
 * @param {HTMLElement} line
 * @param {Message | null} message
 * @returns {Group | null}
 */
export function messageButtons(app, line, message) {
  if (!message?.buttons?.length) return null;
  const { buttons } = message;
  const ids = buttons.map(({ id }) => id).join();
  const known = groups.get(line);
  /** @type {Group} */
  const group = known?.ids === ids ? known : { ids, message, elements: [], rows: new Map() };
  if (group !== known) {
    // A key that is held down would click again and again.
    const onkeydown = (/** @type {KeyboardEvent} */ event) =>
      event.repeat && event.key === 'Enter' && event.preventDefault();
    for (const button of buttons) {
      const onclick = () => click(app, group.message, button);
      const element = h(
        'button',
        {
          type: 'button',
          class: button.style,
          'data-testid': 'bot-button',
          'aria-haspopup': button.confirm && 'dialog',
          onclick,
          onkeydown,
        },
        h('bdi', {}, visible(button.label)),
      );
      const row = group.rows.get(button.position) ?? h('div', { class: 'bot-buttons' });
      row.append(element);
      group.rows.set(button.position, row);
      group.elements.push(element);
    }
    groups.set(line, group);
  }
  group.message = message;
  // `disabled` would drop the focus, and could not explain itself.
  const isBlocked = clicking.has(message.id) || refusal(app, message) !== null;
  buttons.forEach(({ id }, index) => {
    set(group.elements[index], 'aria-disabled', isBlocked && 'true');
    set(group.elements[index], 'aria-busy', clicking.get(message.id) === id && 'true');
  });
  return group;
}

/**
 * Returns the code of the error with which a node would refuse a click, if any.
 * @param {App} app
 * @param {Message} message
 */
function refusal(app, { conversation }) {
  if (app.team.is_guest) return 'not_for_guests';
  if (app.channels.get(conversation)?.archived) return 'channel_archived';
  return conversation.startsWith('@') || app.store.conversation(conversation).is_member ? null : 'not_a_member';
}

/**
 * @param {App} app
 * @param {Message} message
 * @param {Button} button
 */
async function click(app, message, { id, label, style, confirm: question }) {
  const { api, ids, nodes } = app;
  const { session } = api;
  const code = refusal(app, message);
  if (code) return app.toast({ code });
  if (clicking.has(message.id)) return;
  const act = visible(label);
  if (
    question &&
    !(await choose({ title: t('button.confirm'), text: harmless(question), act, is_safe: style !== 'danger' }))
  )
    return;
  clicking.set(message.id, id);
  app.tell();
  const busy = pause(BUSY_MIN_MS);
  // A request on a socket that closes is repeated over HTTP.
  const how = { try_ms: CLICK_TIMEOUT_MS, by_socket: false };
  const [path, body] =
    message.type === 'ephemeral'
      ? ['/v1/ephemeral/clicks', { button: id }]
      : [`/v1/messages/${message.id}/buttons/${encodeURIComponent(id)}`];
  const response = await api.attempt(nodes.current, 'POST', path, body, ids.next(), how);
  if (response instanceof ApiError && session === api.session) {
    const isUncertain = response.status === 0 || response.status >= 500;
    app.toast(isUncertain ? t('button.uncertain', { why: reason(response) }) : response);
  }
  await busy;
  clicking.delete(message.id);
  app.tell();
}
