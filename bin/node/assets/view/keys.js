// What keys do, wherever one is; and a list of all that keys do.

import { h } from '../dom.js';
import { markAllRead } from '../unread/unread.js';
import { t } from '../words.js';
import { dialog } from './dialogs.js';
import { openFinder } from './finder.js';
import { focusNextRegion } from '../navigation/regions.js';
import { shortcut } from '../ui/shortcut.js';

/** Keys as they are named on them, and what they do. */
const HELP = {
  around: [['Alt+↓', 'next'], ['Alt+↑', 'previous'], ['Esc', 'read'], ['Shift+Esc', 'read_all'], ['Ctrl+K', 'find'], ['Ctrl+Shift+F', 'search'], ['Ctrl+Shift+1', 'to_unreads'], ['Ctrl+Shift+2', 'to_threads'], ['Ctrl+Shift+3', 'to_activity'], ['F6', 'region'], ['?', 'help']],
  messages: [['Shift+Tab', 'messages'], ['↑ ↓', 'choose'], ['R', 'reply'], ['+', 'react'], ['E', 'edit'], ['L', 'link'], ['T', 'thread'], ['U', 'unread'], ['P', 'profile'], ['Del', 'delete'], ['Esc', 'write']],
  unreads: [['↑ ↓', 'unreads.choose'], ['R', 'unreads.read'], ['Enter', 'unreads.open']],
  write: [['Enter', 'send'], ['Shift+Enter', 'line'], ['↑', 'mend'], ['Ctrl+B', 'bold'], ['Ctrl+I', 'italic'], ['Ctrl+E', 'code'], ['@', 'names'], [':', 'emoji']],
};

/**
 * @param {any} event
 * @param {import('../app.js').App} app
 * @param {import('./sidebar.js').Sidebar} sidebar
 * @param {import('./conversation.js').ConversationView} conversation
 */
export function globalKey(event, app, sidebar, conversation) {
  if (app.screen !== 'main') return;
  if (event.key === 'Escape' && isUnclaimed(event)) return event.shiftKey ? markAllRead(app) : conversation.markRead();
  if (event.key === 'F6' && !document.querySelector('dialog[open]')) {
    event.preventDefault();
    return focusNextRegion(event.shiftKey ? -1 : 1);
  }
  // On a Mac, Cmd+Shift+3 takes a screenshot, so these use Control there too.
  const view = event.ctrlKey && event.shiftKey && !event.altKey && { Digit1: 'unreads', Digit2: 'threads', Digit3: 'activity' }[event.code];
  if (view && !document.querySelector('dialog[open]')) {
    event.preventDefault();
    return void (location.hash = `#/${view}`);
  }
  const is_command = (event.ctrlKey || event.metaKey) && !event.altKey;
  if (is_command && event.shiftKey && event.key.toLowerCase() === 'f') {
    event.preventDefault();
    return app.searchPanel.open();
  }
  const by = event.altKey && !event.ctrlKey && !event.shiftKey ? { ArrowDown: 1, ArrowUp: -1 }[event.key] : undefined;
  const is_help = is_command ? event.key === '/' : event.key === '?' && !isTyping(event.target);
  if (!by && !is_help && !(is_command && event.key.toLowerCase() === 'k')) return;
  event.preventDefault();
  if (by) sidebar.toUnread(by);
  else if (is_help) openHelp();
  else openFinder(app);
}

/** Esc first belongs to an input method, a dialog, a popover or a search field. */
function isUnclaimed({ defaultPrevented, isComposing, keyCode, target }) {
  return !defaultPrevented && !isComposing && keyCode !== 229 && target.tagName !== 'INPUT' && !document.querySelector('dialog[open], .popover');
}

function isTyping({ tagName, type }) {
  return tagName === 'TEXTAREA' || tagName === 'SELECT' || (tagName === 'INPUT' && !['checkbox', 'radio'].includes(type));
}

export function openHelp() {
  if (document.querySelector('dialog[open]')) return;
  const row = ([keys, name]) => {
    const named = keys.split(' ').flatMap((one) => [' ', h('kbd', {}, name.startsWith('to_') ? shortcut(one).replace('\u2318', '\u2303') : shortcut(one))]);
    return h('div', {}, h('dt', {}, ...named.slice(1)), h('dd', {}, shortcut(t(`keys.${name}`))));
  };
  const parts = Object.entries(HELP).flatMap(([name, list]) => [h('h3', {}, t(`keys.in.${name}`)), h('dl', { class: 'keys' }, ...list.map(row))]);
  dialog('keys-dialog', t('keys.title'), ...parts);
}
