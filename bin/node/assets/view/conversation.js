// A conversation: its history, which loads as one scrolls, and where one writes. It opens where
// reading stopped, which `Reader` sees to.

import { closeConversation, mayClose } from '../channels/closing.js';
import { dropMessages, lastOwn } from '../messages/conversation.js';
import { mayDelete } from '../channels/deletion.js';
import { h, iconButton, say, set, show } from '../dom.js';
import { placeOf } from '../route.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { acts, rights } from './acts.js';
import { avatar } from './avatar.js';
import { botTag, guestTag } from '../integrations/bot_tag.js';
import { startCall } from '../calls/calls.js';
import { openMembers } from './channel.js';
import { Composer } from './composer.js';
import { followLink } from '../navigation/links.js';
import { GuestNote } from '../guests/guests_view.js';
import { leaveChannel } from '../channels/membership.js';
import { rows } from './message.js';
import { MessageList } from '../messages/message_list.js';
import { NotNotified } from '../notifications/not_notified_view.js';
import { openFileList, openJumpToDate } from '../search/older.js';
import { PinnedLinks } from '../pins/pinned_links.js';
import { openPins } from '../pins/pins_and_saved.js';
import { menu } from './popover.js';
import { presenceText } from '../people/presence_view.js';
import { BackLink } from '../navigation/phone_navigation.js';
import { EphemeralList } from '../commands/private_reply.js';
import { openProfile } from '../people/profile_card.js';
import { Reader } from '../messages/reader.js';
import { ScheduledBar } from '../scheduled/scheduled_bar.js';
import { openSectionChoice } from '../navigation/section_dialogs.js';
import { StickyDate } from '../messages/sticky_date.js';
import { ThreadView } from './thread.js';
import { TopicLine } from '../channels/topic.js';
import { PendingNote } from '../undo/undo.js';

export class ConversationView {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** @type {string | null} */
    this.label = null;
    this.composer = new Composer(app, {
      send: (message) => this.send(message),
      last: () => lastOwn(app.store.conversation(this.label ?? ''), this.unsent(), app.store.me?.name),
      up: () => this.log.steps.enter(),
    });
    const on = { ...acts(app, this.composer, (message) => (message.thread_only ? followLink(app, placeOf(message)) : this.reader.lead(message.seq))), leave: () => this.composer.input.focus() };
    this.sign = h('span', { class: 'title-avatar' });
    this.title = h('button', { type: 'button', class: 'title', 'data-testid': 'conversation-title', 'aria-haspopup': 'dialog', onclick: () => this.openDetails() });
    this.tag = botTag();
    this.guest_tag = guestTag();
    this.guests = new GuestNote(app);
    this.pending = new PendingNote(app, 'channel_retention', 'retention');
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
    this.scroller = this.log.element;
    this.scroller.prepend(this.top);
    this.ephemeral = new EphemeralList(app, this.composer, this.scroller);
    this.reader = new Reader(app, this.log, 'seq', () => this.date.update());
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
      h('div', { class: 'date-bar' }, this.date.element),
      this.reader.element,
      this.ephemeral.element,
      this.missed.element,
      this.scheduled.element,
      this.composer.element,
      this.foot,
    );
    this.thread = new ThreadView(app);
    this.element = h('div', { class: 'talk' }, this.pane, this.thread.element);
    app.histories.firstVisible = (source) => [this.reader, this.thread.reader].find((reader) => reader.source === source)?.place.anchor()?.seq;
    app.notices.isShown = (message) => this.isShown(message);
    this.composer.tray.catch(this.pane);
  }

  /** Whether a message belongs to the open conversation or thread, and that list is attended. */
  isShown({ conversation, thread, thread_only }) {
    return conversation === this.label && ((!thread_only && this.reader.isAttended) || (thread === this.thread.thread?.seq && this.thread.reader.isAttended));
  }

  hidden() {
    if (this.label === null) return;
    this.composer.leave();
    this.thread.update(this.app.talk.open(this.label, undefined));
    this.links.update(null);
    this.reader.open(null);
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
    this.reader.open(null);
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
    this.reader.follow(label);
    const thread = app.talk.open(label, app.route.thread);
    this.makeRoom(thread);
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
    this.reader.update(app.listing.is_loaded, (marker) => this.draw(label, one, marker));
    // Behind the drawing, or everything is laid out twice.
    const was_in_thread = this.thread.thread !== null && app.route.thread === undefined;
    if (is_other || was_in_thread) this.composer.focus();
    this.thread.update(thread);
  }

  /** Shows or hides the thread's pane before the conversation is read. Its root stays in place as the text wraps. */
  makeRoom(thread) {
    if (this.thread.element.hidden === (thread === null)) return;
    this.reader.place.measure((thread ?? this.thread.thread)?.seq);
    show(this.thread.element, thread !== null);
  }

  /** Channel settings, or the other person's profile. */
  openDetails() {
    const label = this.label ?? '';
    if (label.startsWith('@')) openProfile(this.app, this.title, label.slice(1));
    else if (this.app.channels.has(label)) openMembers(this.app, label);
  }

  /** Marks the whole conversation as read, and removes the "New messages" line. */
  markRead() {
    this.reader.markRead();
  }

  begin(label) {
    this.label = label;
    const one = this.app.store.conversation(label);
    one.is_left = false;
    // It opens at the first unread message or at its end, which these messages may not include.
    if (one.more_after) dropMessages(one);
    this.reader.open(label);
    show(this.date.element, false);
    this.app.histories.open(label);
    this.app.activity.opened(label);
    this.composer.use(label);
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
    show(this.pins, this.app.has_session && one.is_member);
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
    openJumpToDate(this.app, this.label ?? '', (seq) => this.reader.lead(seq));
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
    // Nothing would tell this channel from a later one with its name.
    const is_unknown = app.snapshots.shown !== null && label.startsWith('#') && one.id === undefined;
    const closed = is_unknown ? t('snapshot.offline') : app.closed.get(label) ?? app.gone.get(label) ?? (channel?.archived ? t('talk.archived') : rights(app, label).may_start ? undefined : t('posting.note'));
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

  /** The unsent messages that this list shows. */
  unsent() {
    return this.app.store.unsent(this.label ?? '').filter((item) => !item.thread_only || item.state === 'failed');
  }

  draw(label, one, marker) {
    const me = this.app.store.me?.name ?? '';
    const found = rows(one, this.unsent(), { me, marker, notices: one.is_loaded ? this.app.channelNotices.of(label) : [] });
    this.log.draw(found, this.reader.target);
    set(this.scroller, 'data-first', one.messages[0]?.seq);
    set(this.scroller, 'data-last', one.messages[one.messages.length - 1]?.seq);
    set(this.scroller, 'data-more-before', String(!one.is_loaded || one.more_before));
    set(this.scroller, 'aria-busy', String(this.app.histories.isLoading(`open ${label}`)));
    say(this.top, this.topText(label, one, found.filter(({ kind }) => kind === 'message').length));
  }

  topText(label, one, count) {
    if (this.app.closed.has(label)) return '';
    if (this.app.snapshots.shown) return one.is_loaded ? t('snapshot.top') : this.composer.element.hidden ? '' : t('talk.offline');
    if (!one.is_loaded && this.app.was_connected && !this.app.is_connected) return t('talk.offline');
    if (!one.is_loaded) return this.app.histories.isLoading(`open ${label}`) || !this.app.is_connected ? t('loading') : '';
    if (one.more_before) return t('talk.earlier');
    const name = visible(label.startsWith('#') && one.people.length === 0 ? label : this.app.called(label));
    return t(`talk.${count === 0 ? 'first' : 'begin'}.${label.startsWith('#') ? 'channel' : 'person'}`, { name });
  }

  send(message) {
    const { label } = this;
    if (label === null || !this.app.outbox.add({ ...message, to: label })) return false;
    this.reader.showSent();
    return true;
  }

  async quit() {
    if (this.label !== null) await leaveChannel(this.app, this.label).catch((error) => this.app.toast(error));
  }
}
