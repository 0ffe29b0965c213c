// The direct messages and group DMs, latest first, each with its last message.

import { isDirect } from '../conversation.js';
import { h, iconButton, reconcile, say, show } from '../dom.js';
import { inLine } from '../rich.js';
import { path } from '../route.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { avatar } from './avatar.js';
import { openFinder } from './finder.js';
import { shortTime } from './thread_summary.js';

/** Older conversations are found by search. */
const ROWS_MAX = 200;

export class DirectView {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** The Markdown trees of the last messages, by text. @type {Map<string, import('../rich.js').RichNode[]> | null} */
    this.parsed = null;
    this.list = h('ul', { class: 'direct-list' });
    this.note = h('p', { class: 'empty muted' });
    const write = iconButton('plus', t('side.write'), { 'data-testid': 'new-direct', onclick: () => openFinder(app, '@') });
    this.element = h(
      'section',
      { class: 'page-view', 'data-testid': 'dms-view', 'aria-label': t('side.people') },
      h('header', { class: 'pane-head' }, h('div', { class: 'titles' }, h('h1', {}, t('side.people'))), write),
      h('div', { class: 'scroll' }, h('div', { class: 'narrow' }, this.note, this.list)),
    );
  }

  update() {
    const { app } = this;
    if (!this.parsed && app.listing.is_loaded) this.loadParsed();
    const rows = app.store.list().filter(isDirect).slice(0, ROWS_MAX).map((conversation) => this.describe(conversation));
    show(this.note, rows.length === 0);
    say(this.note, t(app.listing.is_loaded ? 'nav.dms.none' : 'loading'));
    reconcile(this.list, rows, (row) => JSON.stringify(row), row, () => {});
  }

  /** The list of conversations is loaded without Markdown, to keep the first load small. Until this ends, texts are shown as typed. */
  async loadParsed() {
    const { app } = this;
    const parsed = (this.parsed = new Map());
    const page = await app.api.get('/v1/conversations?limit=200&format=rich').catch(() => null);
    for (const { last } of page?.items ?? []) if (last?.rich) parsed.set(last.text, last.rich);
    app.tell();
  }

  /** @param {import('../conversation.js').Conversation} conversation */
  describe({ label, people, unread, last }) {
    const called = (/** @type {string} */ name) => this.app.people.called(name);
    const author = last?.author === this.app.store.me?.name ? t('you') : people.length > 0 && last?.author && called(last.author);
    const text = last?.deleted ? t('message.deleted') : last ? [author, inLine({ rich: this.parsed?.get(last.text ?? ''), ...last }, called)].filter(Boolean).join(': ') : '';
    return { label, name: this.app.called(label), isGroup: people.length > 0, unread, text, time: last?.time ? shortTime(last.time) : '' };
  }

  hidden() {
    this.parsed = null;
    reconcile(this.list, [], String, row, () => {});
  }

  forget() {
    this.hidden();
  }
}

/** @param {ReturnType<DirectView['describe']>} description */
function row({ label, name, isGroup, unread, text, time }) {
  return h('li', {}, h(
    'a',
    { href: path(label), class: unread > 0 && 'has-unread', 'data-testid': 'direct-row', 'data-conversation': label, 'data-called': unread > 0 },
    avatar(label, { called: name, is_group: isGroup, has_presence: true }),
    h('span', { class: 'card-text' }, h('bdi', {}, visible(name)), h('small', { class: 'muted', dir: 'auto' }, visible(text))),
    h('span', { class: 'stamp' }, time),
    unread > 0 && h('span', { class: 'unread' }, String(unread), h('span', { class: 'unseen' }, t('side.count'))),
  ));
}
