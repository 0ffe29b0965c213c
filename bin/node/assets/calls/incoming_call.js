// The card for a call that rings. It does not take the focus, because a key that is meant for a message would answer it.

import { h, icon, show } from '../dom.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { avatar } from '../view/avatar.js';

/**
 * Shows the card for as long as a call rings.
 * @param {import('../app.js').App} app
 * @param {HTMLElement} page
 * @returns {() => void} removes it
 */
export function showIncomingCalls(app, page) {
  const { ringing } = app.notices;
  const element = h('section', {
    class: 'incoming-call',
    'data-testid': 'incoming-call',
    'aria-label': t('call.incoming'),
    hidden: true,
  });
  /** @type {typeof ringing.call} */
  let shown = null;
  const unwatch = app.watch(() => {
    const { call } = ringing;
    // Everything outside a modal dialog is inert.
    const parent = (call && [...document.querySelectorAll('dialog[open]')].at(-1)) ?? page;
    if (element.parentElement !== parent) parent.append(element);
    if (call === shown) return;
    shown = call;
    element.replaceChildren(...(call ? contents(app, call) : []));
    show(element, call !== null);
  });
  // The message's own "Join call" button accepts the call too.
  const onClick = (/** @type {MouseEvent} */ { target }) => {
    const href = target instanceof Element && target.closest('a')?.href;
    if (ringing.call && href === new URL(ringing.call.url).href) setTimeout(() => ringing.answer());
  };
  document.addEventListener('click', onClick);
  return () => {
    unwatch();
    document.removeEventListener('click', onClick);
  };
}

/**
 * @param {import('../app.js').App} app
 * @param {{message: {author: string, conversation: string}, url: string}} call
 */
function contents(app, { message: { author, conversation }, url }) {
  const name = visible(app.people.called(author));
  const what = conversation.startsWith('@')
    ? t('call.incoming')
    : t('call.incoming.group', { people: visible(app.called(conversation)) });
  return [
    avatar(`@${author}`, { size: 'large', called: name }),
    h('p', { role: 'alert' }, h('b', {}, h('bdi', {}, name)), h('span', { class: 'muted' }, what)),
    h(
      'button',
      { type: 'button', class: 'danger', 'data-testid': 'call-decline', onclick: () => app.notices.ringing.answer() },
      t('call.decline'),
    ),
    h(
      'a',
      {
        class: 'button primary',
        href: url,
        target: '_blank',
        rel: 'noreferrer noopener',
        'data-testid': 'call-accept',
      },
      icon('call', 18),
      t('call.accept'),
    ),
  ];
}
