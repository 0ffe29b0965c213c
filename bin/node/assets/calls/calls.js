// The call button, which posts a link to a new room of the team's meeting service.

import { ROOM_BYTES } from './call_links.js';
import { h } from '../dom.js';
import { t } from '../words.js';
import { dialog } from '../view/dialogs.js';

/**
 * @param {import('../app.js').App} app
 * @param {(text: string) => unknown} send
 */
export function startCall(app, send) {
  const room = [...crypto.getRandomValues(new Uint8Array(ROOM_BYTES))]
    .map((byte) => byte.toString(16).padStart(2, '0'))
    .join('');
  const url = app.team.call_url.replaceAll('{room}', room);
  const onclick = () => {
    send(t('call.message', { url }));
    element.close();
  };
  const post = h('button', { type: 'button', 'data-testid': 'call-post', onclick }, t('call.post'));
  const join = h(
    'a',
    {
      class: 'button primary',
      href: url,
      target: '_blank',
      rel: 'noreferrer noopener',
      'data-testid': 'call-join',
      onclick,
    },
    t('call.join'),
  );
  const element = dialog(
    'call-dialog',
    t('call.start'),
    h('p', {}, t('call.text')),
    h('div', { class: 'dialog-foot' }, post, join),
  );
  join.focus();
}
