// A conversation: its history, which loads as one scrolls, and where one writes. It opens where
// reading stopped; `place` keeps that in sight.

import { closeConversation, mayClose } from '../closing.js';
import { dropMessages } from '../conversation.js';
import { mayDelete } from '../deletion.js';
import { h, icon, iconButton, say, set, show } from '../dom.js';
import { placeOf } from '../route.js';
import { visible } from '../text.js';
import { rowsInUse, trimMessages } from '../trimming.js';
import { markRead } from '../unread.js';
import { t } from '../words.js';
import { acts, rights } from './acts.js';
import { avatar } from './avatar.js';
import { botTag, guestTag } from './bot_tag.js';
import { startCall } from './calls.js';
import { openMembers } from './channel.js';
import { Composer } from './composer.js';
import { GuestNote } from './guests.js';
import { leaveChannel } from './membership.js';
import { rows } from './message.js';
import { MessageList } from './message_list.js';
import { NotNotified } from './not_notified.js';
import { openFileList, openJumpToDate } from './older.js';
import { PinnedLinks } from './pinned_links.js';
import { openPins } from './pins_and_saved.js';
import { Place } from './place.js';
import { menu } from './popover.js';
import { presenceText } from './presence.js';
import { BackLink } from './phone_navigation.js';
import { EphemeralList } from './private_reply.js';
import { openProfile } from './profile_card.js';
import { ScheduledBar } from './scheduled_bar.js';
import { openSectionChoice } from './section_dialogs.js';
import { StickyDate } from './sticky_date.js';
import { ThreadView } from './thread.js';
import { TopicLine } from './topic.js';
import { PendingNote } from './undo.js';

/** Nearer to the end of what is loaded than this, more is. */
const NEAR_PX = 500;
/** No message is lower. */
const ROW_PX = 22;

export class ConversationView {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** @type {string | null} */
    this.label = null;
    this.height = innerHeight;
    this.composer = new Composer(app, {
      send: (message) => this.send(message),
      last: () => this.lastOwn(),
      up: () => this.log.steps.enter(),
    });
    const on = { ...acts(app, this.composer, (message) => (message.thread_only ? (location.hash = placeOf(message)) : this.lead(message.seq))), leave: () => this.composer.input.focus() };
    this.sign = h('span', { class: 'title-avatar' });
    this.title = h('button', { type: 'button', class: 'title', 'data-testid': 'conversation-title', 'aria-haspopup': 'dialog', onclick: () => this.openDetails() });
    this.tag = botTag();
    this.guest_tag = guestTag();
    this.guests = new GuestNote(app);
    this.pending = new PendingNote(app);
    this.missed = new NotNotified(app);
    this.under = h('p', { class: 'topic', dir: 'auto' });
    this.topic = new TopicLine(app, this.under);
    this.scheduled = new ScheduledBar(app);
    this.back = new BackLink(app);
    const own = () => app.store.conversation(this.label ?? '');
    this.star = iconButton('star', t('talk.favourite'), { 'data-testid': 'favourite', onclick: () => app.kept.setFavourite(own(), !app.kept.isFavourite(own())) });
    this.bell = iconButton('bell', t('talk.notify'), { 'data-testid': 'notify', 'aria-haspopup': 'menu', onclick: () => menu(this.bell, t('talk.notify'), this.notifying(own())) });
    this.pins = iconButton('pin', t('pins.title'), { 'data-testid': 'open-pins', onclick: () => openPins(app, this.label ?? '') });
    this.call = iconButton('call', t('call.start'), { 'data-testid': 'start-call', onclick: () => startCall(app, (text) => this.send({ text })) });
    this.members = iconButton('people', t('talk.members'), { 'data-testid': 'members', onclick: () => openMembers(app, this.label ?? '') });
    this.leave = iconButton('leave', t('talk.leave'), { 'data-testid': 'leave', onclick: () => this.quit() });
    // All that is needed seldom, or has no room on a narrow screen.
    this.rest = iconButton('more', t('more'), { class: 'icon-button rest', 'data-testid': 'rest', 'aria-haspopup': 'menu', onclick: () => this.openRest(own()) });
    this.top = h('p', { class: 'top muted' });
    const attributes = { class: 'messages', 'data-testid': 'messages', 'aria-label': t('talk.log') };
    this.log = new MessageList(app, { label: () => this.label ?? '', composer: this.composer, on, attributes });
    this.list = this.log.list;
    this.scroller = this.log.element;
    this.scroller.prepend(this.top);
    this.ephemeral = new EphemeralList(app, this.composer, this.scroller);
    this.jump = h('button', { type: 'button', class: 'jump', hidden: true, 'data-testid': 'jump-newest', onclick: () => this.toEnd() }, icon('down', 18), h('span', {}));
    this.date = new StickyDate(this.scroller, () => this.openDate());
    this.links = new PinnedLinks(app);
    this.foot = h('div', { class: 'closed' });
    this.pane = h(
      'section',
      { class: 'conversation', 'data-testid': 'conversation-pane' },
      h(
        'header',
        { class: 'pane-head' },
        this.back.element,
        this.sign,
        h('div', { class: 'titles' }, h('h1', {}, this.title, this.tag, this.guest_tag), this.under),
        this.call,
        this.star,
        this.bell,
        this.pins,
        this.members,
        this.leave,
        this.rest,
      ),
      this.links.element,
      this.guests.element,
      this.pending.element,
      h('div', { class: 'stage' }, this.scroller, this.date.element, this.jump),
      this.ephemeral.element,
      this.missed.element,
      this.scheduled.element,
      this.composer.element,
      this.foot,
    );
    this.thread = new ThreadView(app);
    this.element = h('div', { class: 'talk' }, this.pane, this.thread.element);
    this.place = new Place(this.scroller, this.list, () => this.after());
    app.histories.firstVisible = (label) => (label === this.label ? this.place.anchor()?.element.row.message?.seq : undefined);
    this.composer.tray.catch(this.pane);
    this.reset();
    new ResizeObserver(() => this.resized()).observe(this.scroller);
  }

  reset() {
    /** Where reading had stopped when one came; undefined until that is known, null for nowhere. */
    this.marker = undefined;
    /** When one came, or came back: what was written before then is new to whoever looks. */
    this.since_ms = this.app.clock.now();
    /** The first new message since then has been found. */
    this.is_marked = false;
    /** The mark that messages were asked for. */
    this.sought = -1;
    /** The place of the message that a link leads to. @type {number | null} */
    this.target = null;
    /** The seq at which the loaded messages last reached the end of the conversation. */
    this.end_seq = Infinity;
    this.place.reset();
    show(this.jump, false);
    show(this.date.element, false);
  }

  hidden() {
    if (this.label === null) return;
    this.composer.leave();
    this.thread.update(null);
    this.links.update(null);
    this.log.clear();
    this.label = null;
  }

  /** Clears the view: the user has signed out. */
  forget() {
    this.thread.update(null);
    this.composer.forget();
    this.ephemeral.update(null);
    this.missed.update(null);
    this.scheduled.update(null);
    this.links.update(null);
    this.topic.show('');
    this.label = null;
    this.reset();
    this.log.clear();
    for (const part of [this.title, this.top]) say(part, '');
    this.sign.replaceChildren();
    delete this.sign.dataset.sign;
    this.foot.replaceChildren();
    delete this.foot.dataset.state;
    set(this.pane, 'data-conversation', null);
  }

  update() {
    const { app } = this;
    const label = app.route.label ?? '';
    const is_other = this.label !== label;
    if (is_other) this.begin(label);
    if (app.route !== this.route) {
      this.route = app.route;
      if (app.route.seq) this.lead(app.route.seq);
    }
    const one = app.store.conversation(label);
    this.head(label, one);
    this.feet(label, one);
    this.composer.update();
    this.ephemeral.update(label);
    this.missed.update(label);
    this.scheduled.update(label);
    this.guests.update(label);
    this.links.update(one.is_loaded ? label : null);
    this.pending.update(label);
    this.back.update(label);
    if (one.is_loaded && app.listing.is_loaded) this.mark(label, one);
    const anchor = this.place.anchor();
    const center = this.center(anchor);
    // Every new message costs time for each row, so a reader at the end gets little more than a window of them.
    trimMessages(one, center, () => rowsInUse(this.list), center === undefined ? Math.ceil((this.height + 2 * NEAR_PX) / ROW_PX) : undefined);
    this.trackEnd(label, one);
    this.draw(label, one);
    this.place.settle(anchor);
    this.after();
    // Behind the drawing, or everything is laid out twice.
    const was_in_thread = this.thread.thread !== null && app.route.thread === undefined;
    if (is_other || was_in_thread) this.composer.focus();
    this.thread.update(app.talk.open(label, app.route.thread));
  }

  /** A reader at the end follows a burst page by page, but never follows older history. */
  trackEnd(label, one) {
    this.place.has_more = one.more_after;
    if (one.is_loaded && !one.more_after) this.end_seq = one.loaded_upto;
    const is_in_history = one.more_after && one.loaded_upto < this.end_seq;
    if (is_in_history && this.marker !== undefined && !this.app.histories.isLoading(`newest ${label}`)) this.place.is_at_end = false;
  }

  /** The seq of the message that must stay in sight, unless that is the newest. */
  center(anchor) {
    if (this.place.held !== null) return (this.place.is_held ? this.marker : this.target) ?? undefined;
    return anchor?.element.row.message?.seq;
  }

  /** Channel settings, or the other person's profile. */
  openDetails() {
    const label = this.label ?? '';
    if (label.startsWith('@')) openProfile(this.app, this.title, label.slice(1));
    else if (this.app.channels.has(label)) openMembers(this.app, label);
  }

  /** Marks the whole conversation as read, and removes the "New messages" line. */
  markRead() {
    if (this.label === null) return;
    this.marker = null;
    markRead(this.app, this.label);
  }

  begin(label) {
    this.label = label;
    const one = this.app.store.conversation(label);
    one.is_left = false;
    // It opens at the first unread message or at its end, which these messages may not include.
    if (one.more_after) dropMessages(one);
    this.reset();
    this.log.clear();
    this.app.histories.open(label);
    this.app.activity.opened(label);
    this.composer.use(label);
  }

  /** Shows a message of this conversation, wherever it is. @param {number} seq */
  lead(seq) {
    this.target = seq;
    this.place.hold(seq);
    this.app.histories.openAt(this.label ?? '', seq);
    this.app.tell();
  }

  /** Finds where reading has stopped: once when one comes, and once whenever one comes back. */
  mark(label, one) {
    const is_back = this.app.back_ms > this.since_ms;
    if (is_back) {
      this.since_ms = this.app.back_ms;
      this.is_marked = false;
    }
    const newest = one.messages[one.messages.length - 1];
    const is_live = !one.more_after && Date.parse(newest?.time ?? '') >= this.since_ms;
    const is_new = one.is_member && one.unread > 0;
    if (is_new && !this.is_marked && (this.marker === undefined || is_back || !is_live)) {
      this.is_marked = true;
      this.marker = one.read_upto;
      if (this.place.is_at_end && this.place.held === null) this.place.hold();
    } else if (is_live) {
      this.place.release();
    }
    this.marker ??= null;
    if (one.is_left) this.marker = one.read_upto;
    if (this.isSought(one)) {
      this.sought = this.marker;
      this.app.histories.openUnread(label);
    }
  }

  /** Is the first new message to be shown, and not loaded yet? */
  isSought(one) {
    const first = one.messages[0]?.seq ?? 0;
    return this.place.is_held && this.marker !== null && first > this.marker + 1 && this.sought !== this.marker;
  }

  head(label, one) {
    const channel = this.app.channels.get(label);
    const is_channel = label.startsWith('#');
    set(this.pane, 'data-conversation', label);
    set(this.pane, 'aria-label', t('talk.label', { name: visible(label.startsWith('#') ? this.app.placeName(label) : label) }));
    const called = this.app.called(label);
    const is_group = one.people.length > 0;
    const sign = `${label} ${called} ${channel?.private} ${is_group}`;
    if (this.sign.dataset.sign !== sign) {
      this.sign.dataset.sign = sign;
      this.sign.replaceChildren(avatar(label, { is_private: channel?.private, is_group, called, has_presence: true }));
    }
    say(this.title, visible(called));
    show(this.tag, this.app.people.isBot(label));
    show(this.guest_tag, this.app.people.isGuest(label));
    const count = channel ? t('members', { n: channel.members }) : '';
    this.topic.show(is_channel ? [!is_group && called !== label.slice(1) && label, channel?.private && t('private'), count].filter(Boolean).join(' \u00b7 ') : this.about(label), channel?.topic);
    const { kept } = this.app;
    const is_kept = kept.is_there && one.is_member && one.id !== undefined;
    for (const button of [this.star, this.bell]) show(button, is_kept);
    set(this.star, 'aria-pressed', String(kept.isFavourite(one)));
    this.bell.classList.toggle('off', kept.isQuiet(one));
    show(this.rest, !this.app.closed.has(label));
    show(this.pins, this.app.talk.can('pins') && one.is_member);
    show(this.members, is_channel && (one.is_member || mayDelete(this.app, label)));
    show(this.leave, is_channel && one.is_member);
  }

  /** What somebody wants to be called for. */
  notifying(one) {
    const { kept } = this.app;
    const kinds = /** @type {const} */ (['all', 'mentions', 'none']);
    const usual = kept.hasOwnLevel(one) ? [{ sign: 'close', text: t('notify.reset'), testid: 'notify-reset', act: () => kept.setNotifies(one, '') }] : [];
    return [...kinds.map((kind) => ({ sign: { all: 'bell', mentions: 'at', none: 'mute' }[kind], text: t(`notify.${kind}`), testid: `notify-${kind}`, is_on: kept.notifies(one) === kind, act: () => kept.setNotifies(one, kind) })), ...usual];
  }

  openRest(one) {
    const { kept } = this.app;
    const favourite = { sign: 'star', text: t('talk.favourite'), testid: 'rest-favourite', is_on: kept.isFavourite(one), act: () => this.star.click() };
    const pins = { sign: 'pin', text: t('pins.title'), testid: 'rest-pins', act: () => this.pins.click() };
    const leave = { sign: 'leave', text: t('talk.leave'), testid: 'rest-leave', act: () => this.quit() };
    const section = { sign: 'list', text: t('sections.move'), testid: 'move-to-section', act: () => openSectionChoice(this.app, one) };
    const read = { sign: 'check', text: t('read.one'), testid: 'rest-read', act: () => this.markRead() };
    const files = { sign: 'file', text: t('older.files'), testid: 'rest-files', act: () => openFileList(this.app, one.label) };
    const date = { sign: 'clock', text: t('older.date'), testid: 'rest-date', act: () => this.openDate() };
    const close = { sign: 'close', text: t('talk.close'), testid: 'rest-close', act: () => closeConversation(this.app, one.label) };
    menu(this.rest, t('more'), [...(one.unread > 0 ? [read] : []), ...(this.star.hidden ? [] : [...this.notifying(one), favourite, section]), ...(this.pins.hidden ? [] : [pins]), files, date, ...(mayClose(this.app, one) ? [close] : []), ...(this.leave.hidden ? [] : [leave])]);
  }

  openDate() {
    openJumpToDate(this.app, this.label ?? '', (seq) => this.lead(seq));
  }

  /** The line about the other person of a direct conversation: name and status. */
  about(label) {
    const { people, clock } = this.app;
    const name = people.called(label) === label.slice(1) ? t('talk.direct') : label;
    return [name, presenceText(this.app, label.slice(1)), people.status(label, clock.now())].filter(Boolean).map(visible).join(' \u00b7 ');
  }

  /** What stands below the messages: where one writes, or why one cannot. */
  feet(label, one) {
    const { app } = this;
    const channel = app.channels.get(label);
    const closed = app.closed.get(label) ?? app.gone.get(label) ?? (channel?.archived ? t('talk.archived') : rights(app, label).may_start ? undefined : t('posting.note'));
    const may_join = label.startsWith('#') && app.listing.is_loaded && !one.is_member && channel && !channel.member && !channel.archived;
    show(this.composer.element, !closed && !may_join);
    show(this.call, !closed && !may_join && app.team.call_url !== '');
    show(this.foot, Boolean(closed || may_join));
    const state = may_join ? 'join' : (closed ?? '');
    if (this.foot.dataset.state === `${label} ${state}`) return;
    this.foot.dataset.state = `${label} ${state}`;
    if (may_join) {
      const join = () => app.join(label).catch((error) => app.toast(error));
      this.foot.replaceChildren(
        h('p', {}, t('talk.outside')),
        h('button', { type: 'button', class: 'primary', 'data-testid': 'join', onclick: join }, t('talk.join')),
      );
    } else {
      this.foot.replaceChildren(h('p', {}, closed ?? ''));
    }
  }

  draw(label, one) {
    const me = this.app.store.me?.name ?? '';
    const found = rows(one, this.app.store.unsent(label).filter((item) => !item.thread_only || item.state === 'failed'), { me, marker: this.marker ?? null, notices: one.is_loaded ? this.app.channelNotices.of(label) : [] });
    this.log.draw(found, this.target);
    set(this.scroller, 'data-first', one.messages[0]?.seq);
    set(this.scroller, 'data-last', one.messages[one.messages.length - 1]?.seq);
    set(this.scroller, 'data-more-before', String(!one.is_loaded || one.more_before));
    set(this.scroller, 'aria-busy', String(this.app.histories.isLoading(`open ${label}`)));
    say(this.top, this.topText(label, one, found.filter(({ kind }) => kind === 'message').length));
  }

  topText(label, one, count) {
    if (this.app.closed.has(label)) return '';
    if (!one.is_loaded && this.app.was_connected && !this.app.is_connected) return t('talk.offline');
    if (!one.is_loaded) return this.app.histories.isLoading(`open ${label}`) || !this.app.is_connected ? t('loading') : '';
    if (one.more_before) return t('talk.earlier');
    const name = visible(label.startsWith('#') && one.people.length === 0 ? label : this.app.called(label));
    return t(`talk.${count === 0 ? 'first' : 'begin'}.${label.startsWith('#') ? 'channel' : 'person'}`, { name });
  }

  // ---- scrolling -----------------------------------------------------------------------------

  resized() {
    const [before, top] = [this.top_px, this.scroller.parentElement.offsetTop - this.pane.firstChild.offsetTop];
    this.height = this.scroller.clientHeight;
    this.top_px = this.height > 0 ? top : undefined;
    if (this.label === null) return;
    // A bar that appears above the messages must not push them down.
    if (before !== undefined && top !== before) this.place.put(this.scroller.scrollTop + top - before);
    this.place.settle(null);
    this.after();
  }

  /** Loads what comes into reach, and marks what is in sight as read. */
  after() {
    const { app, label, place, scroller } = this;
    if (label === null || this.marker === undefined || app.histories.isLoading(`unread ${label}`)) return;
    const one = app.store.conversation(label);
    if (scroller.scrollTop < NEAR_PX) app.histories.before(label);
    if (place.distance() < NEAR_PX && !app.histories.isLoading(`newest ${label}`)) app.histories.after(label);
    this.date.update();
    const is_away = !place.is_at_end || one.more_after;
    show(this.jump, is_away);
    say(this.jump.lastElementChild, one.unread > 0 ? t('talk.jump', { n: one.unread }) : t('talk.newest'));
    // On a narrow screen an open thread covers the conversation.
    const is_covered = app.route.thread !== undefined && matchMedia('(max-width: 1099px)').matches;
    if (!document.hidden && !is_covered && scroller.clientHeight > 0) this.see(label, one);
  }

  see(label, one) {
    if (!one.is_member || one.is_left || one.read_upto >= one.last_seq) return;
    const bottom = this.scroller.getBoundingClientRect().bottom + 4;
    for (let element = this.list.lastElementChild; element; element = element.previousElementSibling) {
      const seq = Number(element.dataset.seq ?? 0);
      if (seq > 0 && element.getBoundingClientRect().bottom <= bottom) {
        this.app.seen(label, seq);
        return;
      }
    }
  }

  toEnd() {
    const { label } = this;
    if (label === null) return;
    this.place.toEnd();
    if (this.app.store.conversation(label).more_after) this.app.histories.newest(label);
  }

  // ---- doing ---------------------------------------------------------------------------------

  send(message) {
    const { label } = this;
    if (label === null || !this.app.outbox.add({ ...message, to: label })) return false;
    this.marker = null;
    this.app.store.conversation(label).is_left = false;
    this.toEnd();
    return true;
  }

  lastOwn() {
    const { me, conversations } = this.app.store;
    const one = conversations.get(this.label ?? '');
    return one?.more_after ? undefined : one?.messages.findLast((it) => it.author === me?.name && !it.deleted);
  }

  async quit() {
    if (this.label !== null) await leaveChannel(this.app, this.label).catch((error) => this.app.toast(error));
  }
}
