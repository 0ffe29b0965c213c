// The Activity view: mentions of the user, keyword matches, reactions, additions to channels, reminders, unsent scheduled messages,
// and actions that can still be undone.

import { h, icon, set } from '../dom.js';
import { hasKeyword } from '../notifications/keywords.js';
import { path, placeOf, threadPath } from '../route.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { ownEmoji } from '../view/faces.js';
import { Feed, feedMessage } from './feeds.js';
import { button } from '../ui/forms.js';
import { keywordsFor } from '../formatting/marking.js';
import { showItems } from '../scheduled/scheduled_view.js';
import { PendingList } from '../undo/undo.js';

const MENTIONS = '/v1/mentions';
const KEYWORD_MATCHES = '/v1/keyword-matches';
/** The path of each filter's list. @type {Record<string, string>} */
const FILTERS = { all: MENTIONS, mentions: MENTIONS, keywords: KEYWORD_MATCHES, reactions: '/v1/me/reactions' };
/** The newest matches are listed among the mentions. Their filter has all of them. */
const MIXED_MATCHES_MAX = 30;
/** The names that are shown for one emoji. */
const REACTORS_MAX = 5;

export class ActivityView extends Feed {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    const isNews = (/** @type {any} */ message) =>
      app.store.isCall(message) || hasKeyword(keywordsFor(app, message), message);
    super(app, 'activity', { path: MENTIONS, messages: (message) => [message], isNews });
    this.filter = 'all';
    /** @type {any[]} */
    this.matches = [];
    this.filters = Object.keys(FILTERS).map((name) => ({
      name,
      element: button(`filter-${name}`, t(`feed.filter.${name}`), () => this.choose(name)),
    }));
    this.alerts = h('ul', { class: 'cards' });
    this.pending = new PendingList(app);
    this.note.before(
      h(
        'div',
        { class: 'filters', role: 'group', 'aria-label': t('feed.filter') },
        ...this.filters.map(({ element }) => element),
      ),
      this.pending.element,
      this.alerts,
    );
  }

  /** @param {string} filter */
  choose(filter) {
    super.hidden();
    this.filter = filter;
    this.kind.path = FILTERS[filter];
    this.update();
  }

  /** @param {import('../../types/frames.js').Frame} frame */
  receive(frame) {
    const isReaction = frame.type === 'reaction' || frame.type === 'reactions';
    if (!isReaction || !this.isShown || this.filter !== 'reactions') return super.receive(frame);
    const { cache, me } = this.app.store;
    // A message that is not cached may be the user's.
    if ((cache.get(frame.conversation, frame.seq)?.author ?? me?.name) === me?.name) this.reload();
  }

  listedMessages() {
    return [...this.items, ...this.matches];
  }

  noneText() {
    return t(`feed.${this.kind.path === MENTIONS ? 'activity' : this.filter}.none`);
  }

  hidden() {
    if (this.isShown) this.pending.forget();
    this.matches = [];
    super.hidden();
  }

  update() {
    super.update();
    for (const { name, element } of this.filters) set(element, 'aria-pressed', String(name === this.filter));
    this.drawAlerts();
  }

  drawAlerts() {
    const ended = this.isShown && this.filter === 'all' ? this.app.scheduled.items.filter((item) => item.ended) : [];
    showItems(this.app, this.alerts, ended.reverse());
  }

  async complete() {
    const { app, request } = this;
    const hasKeywords = this.filter === 'all' && (!app.kept.is_there || app.kept.items.has('keywords'));
    const matches =
      hasKeywords &&
      app
        .get(`${KEYWORD_MATCHES}?limit=${MIXED_MATCHES_MAX}`)
        .catch((/** @type {unknown} */ error) => app.toast(error));
    const [page] = await Promise.all([matches, app.activity.loaded, this.pending.load()]);
    if (request !== this.request) return;
    this.matches = page ? page.items : [];
    app.people.hear(this.matches);
  }

  markRead() {
    this.app.activity.markRead(this.kind.path === MENTIONS ? this.items[0]?.id : undefined);
  }

  draw() {
    const { additions, unread } = this.app.activity;
    // Older additions and matches belong between the mentions of later pages.
    const isMixedIn = (/** @type {{id: string}} */ { id }) =>
      this.isShown && this.filter === 'all' && (this.next === null || Number(id) > Number(this.next));
    const matches = this.matches.filter((match) => isMixedIn(match) && !this.items.some(({ id }) => id === match.id));
    const items = [
      ...[...this.items, ...matches].map((message) => ({ ...message, href: placeOf(message) })),
      ...additions.filter(isMixedIn).map((it) => ({
        ...it,
        href: path(it.conversation),
        author: it.by,
        text: t('feed.added'),
        unread: unread.includes(it),
      })),
    ];
    const focused = this.list.querySelector('a:focus')?.dataset.id;
    this.list.replaceChildren(
      ...items
        .sort((one, other) => other.id - one.id)
        .map((item) => h('li', { class: 'activity-item' }, this.card(item), item.seq && replyLink(item))),
    );
    if (focused) this.list.querySelector(`a[data-id="${focused}"]`)?.focus();
    this.drawAlerts();
    if (items.length > 0 || !this.alerts.hidden || !this.pending.element.hidden) this.showNote('');
    super.draw();
  }

  /** @param {any} item */
  card(item) {
    const { id, href, conversation, thread_only, unread = false } = item;
    const name = visible(this.app.placeName(conversation));
    const title = h(
      'p',
      { class: 'feed-place' },
      h('bdi', {}, thread_only ? t('feed.in_thread', { name }) : name),
      unread && h('span', { class: 'unread' }, t('feed.new')),
    );
    return h(
      'a',
      { class: 'card', href, 'data-testid': 'feed-item', 'data-id': id, 'data-unread': Number(unread) },
      title,
      feedMessage(this.app, item),
      this.filter === 'reactions' && this.reactors(item),
    );
  }

  /** The other people who have reacted, by emoji. @param {{reactions?: Record<string, string[]>}} message */
  reactors({ reactions = {} }) {
    const { people, store } = this.app;
    const rows = Object.entries(reactions).map(([emoji, users]) => {
      const names = users.filter((name) => name !== store.me?.name).map((name) => visible(people.called(name)));
      const more = names.length - REACTORS_MAX;
      return (
        names.length > 0 &&
        h(
          'p',
          { 'data-testid': 'reactors' },
          ownEmoji(emoji) ?? emoji,
          ' ',
          h('bdi', {}, names.slice(0, REACTORS_MAX).join(', ')),
          more > 0 && ` +${more}`,
        )
      );
    });
    return h('div', { class: 'reactors' }, ...rows);
  }
}

/** Opens a message's thread, with its reply box. @param {{conversation: string, seq: number, thread?: number}} message */
function replyLink({ conversation, seq, thread }) {
  const label = t('message.reply.thread');
  return h(
    'a',
    {
      class: 'icon-button',
      href: threadPath(conversation, thread ?? seq),
      'data-testid': 'feed-reply',
      'aria-label': label,
      title: label,
    },
    icon('reply', 18),
  );
}
