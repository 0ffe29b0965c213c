// The direct messages and group DMs, latest first, each with its last message.

import { nameCalls } from '../calls/call_links.js';
import { isHidden } from './closing.js';
import { isDirect } from '../messages/conversation.js';
import { h, iconButton, reconcile, say, show } from '../dom.js';
import { inLine } from '../formatting/rich.js';
import { path } from '../route.js';
import { deletedText, visible } from '../text.js';
import { t } from '../words.js';
import { avatar } from '../view/avatar.js';
import { openFinder } from '../view/finder.js';
import { shortTime } from '../threads/thread_summary.js';

/** Older conversations are found by search. */
const ROWS_MAX = 200;
const MAY_HAVE_MARKUP = /^\d|[^\p{L}\p{N} ,.?!]/u;

export class DirectView {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** Whether the last messages were checked for missing Markdown trees since the view was opened. */
    this.isChecked = false;
    this.list = h('ul', { class: 'direct-list' });
    this.note = h('p', { class: 'empty muted' });
    const write = iconButton('plus', t('side.write'), {
      'data-testid': 'new-direct',
      onclick: () => openFinder(app, '@'),
    });
    this.element = h(
      'section',
      { class: 'page-view', 'data-testid': 'dms-view', 'aria-label': t('side.people') },
      h('header', { class: 'pane-head' }, h('div', { class: 'titles' }, h('h1', {}, t('side.people'))), write),
      h('div', { class: 'scroll' }, h('div', { class: 'narrow' }, this.note, this.list)),
    );
  }

  update() {
    const { app } = this;
    const conversations = app.store
      .list()
      .filter((it) => isDirect(it) && !isHidden(app, it))
      .slice(0, ROWS_MAX);
    if (!this.isChecked && app.listing.is_loaded) {
      this.isChecked = true;
      // The list has trees only if it was loaded while this view was open. Until then, texts are shown as typed.
      if (conversations.some(({ last }) => last?.text && !last.rich && MAY_HAVE_MARKUP.test(last.text)))
        app.listing.refreshIn(0);
    }
    const rows = conversations.map((conversation) => this.describe(conversation));
    show(this.note, rows.length === 0);
    say(this.note, t(app.listing.is_loaded ? 'nav.dms.none' : 'loading'));
    reconcile(
      this.list,
      rows,
      (row) => JSON.stringify(row),
      row,
      () => {},
    );
  }

  /** @param {import('../messages/conversation.js').Conversation} conversation */
  describe({ label, people, unread, last }) {
    const called = (/** @type {string} */ name) => this.app.people.called(name);
    const author =
      last?.author === this.app.store.me?.name ? t('you') : people.length > 0 && last?.author && called(last.author);
    const text = last?.deleted
      ? deletedText(last)
      : last
        ? [author, nameCalls(this.app, inLine(last, called))].filter(Boolean).join(': ')
        : '';
    return {
      label,
      name: this.app.called(label),
      isGroup: people.length > 0,
      unread,
      text,
      time: last?.time ? shortTime(last.time) : '',
    };
  }

  hidden() {
    this.isChecked = false;
    reconcile(this.list, [], String, row, () => {});
  }

  forget() {
    this.hidden();
  }
}

/** @param {ReturnType<DirectView['describe']>} description */
function row({ label, name, isGroup, unread, text, time }) {
  return h(
    'li',
    {},
    h(
      'a',
      {
        href: path(label),
        class: unread > 0 && 'has-unread',
        'data-testid': 'direct-row',
        'data-conversation': label,
        'data-called': unread > 0,
      },
      avatar(label, { called: name, is_group: isGroup, has_presence: true }),
      h(
        'span',
        { class: 'card-text' },
        h('bdi', {}, visible(name)),
        h('small', { class: 'muted', dir: 'auto' }, visible(text)),
      ),
      h('span', { class: 'stamp' }, time),
      unread > 0 && h('span', { class: 'unread' }, String(unread), h('span', { class: 'unseen' }, t('side.count'))),
    ),
  );
}
