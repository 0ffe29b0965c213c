// The page at work: it joins what is known (`store`), the nodes (`api`, `socket`) and whoever looks
// (`view`). Views call it and are told when something is different; they hold no state of the chat.

import { keyOf } from './account/account_key.js';
import { Activity } from './activity/activity.js';
import { Api, ApiError, pause } from './api.js';
import { Attention } from './unread/attention.js';
import { Auth } from './sign_in/auth.js';
import { ChannelMembers } from './channels/channel_members.js';
import { ChannelNames } from './channels/channel_names.js';
import { ChannelNotices } from './channels/channel_notices.js';
import { dropMessages } from './messages/conversation.js';
import { onJoined, onMember } from './channels/directory.js';
import { Drafts } from './drafts.js';
import { Email } from './email/email.js';
import { Entry } from './sign_in/entry.js';
import { Fault } from './fault.js';
import { Files } from './files.js';
import { Followed } from './threads/followed.js';
import { FramePacer } from './connection/frame_pacer.js';
import { Guests, MEMBER_VIEWS } from './guests/guests.js';
import { Highlights } from './formatting/highlights.js';
import { Histories, address } from './histories.js';
import { Kept } from './kept.js';
import { readMarker } from './connection/known_index.js';
import { followOwnAddress, resolveMessageLink } from './navigation/links.js';
import { Listing } from './listing.js';
import { Marks } from './marks.js';
import { MessagePreviews } from './messages/message_links.js';
import { Nodes } from './nodes.js';
import { Outbox } from './outbox/outbox.js';
import { PendingActions } from './undo/pending_actions.js';
import { Pulse } from './pulse.js';
import { notesAfter } from './notifications/not_notified.js';
import { Notices } from './notices.js';
import { People } from './people.js';
import { Pins } from './pins/pins.js';
import { Presence } from './people/presence.js';
import { Push } from './notifications/push.js';
import { resumeSession } from './sign_in/resume.js';
import { path, routeOf, ticketOf } from './route.js';
import { Scheduled } from './scheduled/scheduled.js';
import { Sections } from './navigation/sections.js';
import { SignOut } from './sign_in/sign_out.js';
import { Snapshots } from './offline/snapshots.js';
import { Live } from './socket.js';
import { Store } from './store.js';
import { Talk } from './talk.js';
import { Team } from './team.js';
import { applyTeamFrame } from './connection/team_frames.js';
import { wellFormed } from './text.js';
import { Timeline } from './cluster/timeline.js';
import { UserGroups } from './people/user_groups.js';
import { Clock, Ids } from './uuid7.js';
import { reason, t } from './words.js';

const FIRST_DRAW_MS = 80;
const RESEND_MS = 400;
const RESEND_MAX_MS = 5_000;

export class App {
  // The types of what `startSession` creates.
  /** @type {People} */ people;
  /** @type {Team} */ team;
  /** @type {Talk} */ talk;
  /** @type {Kept} */ kept;
  /** @type {ChannelNames} */ channelNames;
  /** @type {Highlights} */ highlights;
  /** @type {Followed} */ followed;
  /** @type {Presence} */ presence;
  /** @type {Activity} */ activity;
  /** @type {Scheduled} */ scheduled;
  /** @type {UserGroups} */ userGroups;
  /** @type {ChannelNotices} */ channelNotices;
  /** @type {MessagePreviews} */ previews;
  /** @type {Pins} */ pins;
  /** @type {Sections} */ sections;
  /** @type {Guests} */ guests;
  /** @type {Email} */ email;
  /** @type {Timeline} */ timeline;
  /** @type {PendingActions} */ pending;
  /** @type {ChannelMembers} */ members;
  /** @type {import('./notifications/not_notified.js').Missed[]} */ not_notified;

  /** @param {{own: string, nodes: string[]}} where */
  constructor({ own, nodes }) {
    this.clock = new Clock();
    this.ids = new Ids(this.clock);
    this.nodes = new Nodes(own, nodes);
    this.api = new Api(this.nodes, this.clock, this.ids);
    this.api.onEnded = (refusal) => this.ended(refusal);
    this.store = new Store();
    this.attention = new Attention(this);
    this.listing = new Listing(this);
    this.histories = new Histories(this);
    this.startSession();
    this.entry = new Entry(this);
    this.auth = new Auth(this);
    this.push = new Push(this);
    this.notices = new Notices(this);
    this.files = new Files(this);
    this.outbox = new Outbox(this);
    this.snapshots = new Snapshots(this);
    this.signingOut = new SignOut(this);
    this.live = new Live(this.nodes, {
      token: () => this.api.token,
      cursor: () => this.store.cursor,
      onFrame: (frame) => this.frame(frame),
      onState: (state) => this.connection(state),
      onBack: () => (this.back_ms = this.clock.now()),
      onUnopened: (node) => node === this.nodes.own && this.between.unopened(),
      onRefused: (error) => this.refused(error),
    });
    this.api.socketTo = (node, is_wanted) => this.live.requestsTo(node, is_wanted);
    this.pulse = new Pulse(this.nodes, this.live, {
      ask: (node, timeout_ms) => this.askCluster(node, timeout_ms),
      onPicture: () => this.pictured(),
      onMiss: () => this.tell(),
      isWaiting: () => this.route.view === 'cluster' || this.store.outbox.some(({ state }) => state === 'pending'),
      // A failover needs a valid token, and requests are what renews it.
      onSkip: () => this.api.keepFresh(),
    });
    /** @type {'loading' | 'sign' | 'enroll' | 'main'} */
    this.screen = 'loading';
    this.notice = '';
    /** @type {import('./route.js').Route} */
    this.route = { view: 'list', label: null };
    /** What a link brought along, until it is used. @type {import('./route.js').Ticket | null} */
    this.ticket = null;
    this.is_connected = false;
    this.was_connected = false;
    this.between = new Fault(() => this.api.attempt(this.nodes.own, 'GET', '/v1/events', undefined, null, { open: true }));
    /** Channels by label, as asked for. @type {Map<string, any>} */
    this.channels = new Map();
    /** Why a conversation is not to be seen. @type {Map<string, string>} */
    this.closed = new Map();
    /** Conversations that take no more messages, each with the reason. @type {Map<string, string>} */
    this.gone = new Map();
    this.drafts = new Drafts();
    /** @type {{text: string, code: string, deleted?: string, id: number}[]} */
    this.toasts = [];
    this.members_version = 0;
    this.channels_version = 0;
    /** The page is to be made anew, in another language. */
    this.onLanguage = () => {};
    /** What is said when it ends now, because someone wants it to. @type {string | null} */
    this.parting = null;
    this.marks = new Marks(
      (label, upto) => this.api.post(`${address(label)}/read`, readMarker(this, upto)),
      (label) => this.marked(label),
    );
    /** When the page last came back from a sleep or an outage. What arrived until then is new to whoever looks. */
    this.back_ms = 0;
    /** @type {(() => void)[]} */
    this.watchers = [];
    this.pacer = new FramePacer(() => this.tell());
    this.is_telling = false;
    /** @type {Set<(frame: import('../types/frames.js').Frame) => void>} */
    this.frame_listeners = new Set();
    /** Set by the page. @type {any} */
    this.searchPanel = null;
    /** Set by the page. @type {any} */
    this.listPanel = null;
  }

  /** Creates the parts that belong to one signed-in user. A new one goes here, so that each sign-in resets it. */
  startSession() {
    this.people = new People();
    this.team = new Team(this);
    this.talk = new Talk(this);
    this.kept = new Kept(this);
    this.channelNames = new ChannelNames(this);
    this.highlights = new Highlights(this);
    this.followed = new Followed(this);
    this.presence = new Presence(this);
    this.activity = new Activity(this);
    this.scheduled = new Scheduled(this);
    this.userGroups = new UserGroups(this);
    this.channelNotices = new ChannelNotices(this);
    this.previews = new MessagePreviews(this);
    this.pins = new Pins(this);
    this.sections = new Sections(this);
    this.guests = new Guests(this);
    this.email = new Email(this);
    this.timeline = new Timeline(this);
    this.pending = new PendingActions(this);
    this.members = new ChannelMembers(this);
    this.not_notified = [];
  }

  /** Calls the listener for every frame. @param {(frame: import('../types/frames.js').Frame) => void} listener @returns {() => void} unsubscribes */
  onFrame(listener) {
    this.frame_listeners.add(listener);
    return () => void this.frame_listeners.delete(listener);
  }

  /** @returns {() => void} ends it */
  watch(watcher) {
    this.watchers.push(watcher);
    return () => (this.watchers = this.watchers.filter((one) => one !== watcher));
  }

  /** Has the views look again, once for everything that changes now. */
  tell() {
    if (this.is_telling) return;
    this.is_telling = true;
    queueMicrotask(() => {
      this.is_telling = false;
      for (const watcher of this.watchers) watcher();
    });
  }

  // ---- session -------------------------------------------------------------------------------

  /** Whether the main screen has a session. It has none while it shows a snapshot. */
  get has_session() {
    return this.screen === 'main' && this.snapshots.shown === null;
  }

  async start() {
    this.follow();
    this.attention.start();
    this.drafts.watch((keys) => (this.dispatch({ type: 'drafts', keys }), this.tell()));
    window.addEventListener('hashchange', () => this.follow(true));
    document.addEventListener('click', (event) => followOwnAddress(this, event));
    document.addEventListener('visibilitychange', () => this.wake());
    window.addEventListener('online', () => this.live.renew());
    window.addEventListener('offline', () => (this.snapshots.write(true), this.tell()));
    this.signingOut.watch();
    await this.snapshots.start();
    if (await this.auth.finishSsoLogin()) return;
    await resumeSession(this);
  }

  /** It is worth nothing any more, and is left in nobody's way. */
  useTicket() {
    if (this.ticket === null) return;
    this.ticket = null;
    history.replaceState(history.state, '', '#/');
    this.follow();
  }

  /** Handles a link that a signed-in user has opened. Only an invite and the owner link are of use to them. */
  refuseTicket() {
    if (this.ticket?.kind === 'setup') this.entry.redeem(this.ticket);
    else if (this.ticket?.kind === 'invite') this.entry.offer(this.ticket);
    else if (this.ticket !== null) this.toast(t('ticket.already', { name: this.store.me?.name }));
    this.useTicket();
  }

  async enter() {
    const me = this.api.who ?? (await this.api.get('/v1/me'));
    this.api.user = keyOf(me);
    if (me.role === 'guest' && this.snapshots.shown) this.close('loading', '');
    const fill = await this.snapshots.preload();
    const { outbox } = this.store;
    this.signingOut.cancel();
    this.store = new Store();
    this.store.me = { name: me.name, role: me.role, ...(me.key && { key: me.key }) };
    // All that is asked from now on is at least as new: what happens after it, the connection tells.
    this.store.cursor = me.index ?? null;
    this.startSession();
    // A page that began with a snapshot has opened its drafts and its outbox already.
    if (fill && this.snapshots.shown) this.store.outbox = outbox;
    else this.entry.entering(keyOf(me));
    this.refuseTicket();
    this.drop();
    fill?.();
    const { store } = this;
    if (store.cursor !== null) {
      this.listing.loaded();
      // A nearby node sends the messages sooner than the browser could draw an empty page and request everything else.
      await (this.route.label ? Promise.race([this.histories.open(this.route.label), pause(FIRST_DRAW_MS)]) : pause(0));
      if (store !== this.store) return;
    }
    this.live.start();
    this.screen = 'main';
    this.notice = '';
    this.follow();
    this.pulse.ask();
    this.team.learnMe();
  }

  get(path) {
    return this.api.get(path);
  }

  async deleteAccount(password, erase_messages) {
    await this.part(t('account.gone'), () => this.api.call('DELETE', '/v1/me', { password, erase_messages }));
  }

  /** Ends the session; a node may end the connection before it answers. */
  async part(notice, ask) {
    this.parting = notice;
    // Nothing is asked any more in a session that ends.
    this.pulse.stop();
    try {
      await ask();
      this.leave(notice);
    } catch (error) {
      if (this.screen === 'main') this.pulse.ask();
      throw error;
    } finally {
      this.parting = null;
    }
  }

  ended(refusal) {
    if (this.screen !== 'main' && this.screen !== 'enroll') return;
    const why = ['session_taken', 'session_ended'].includes(refusal.code) ? reason(refusal) : t('session.ended');
    this.leave(this.parting ?? this.guests.endNotice ?? t('session.again', { why }));
  }

  leave(notice) {
    this.api.forget();
    this.close('sign', notice);
  }

  /** Disconnects, and replaces the main screen. @param {'loading' | 'sign'} screen @param {string} notice */
  close(screen, notice) {
    this.live.stop();
    this.pulse.stop();
    this.auth.forget();
    this.snapshots.drop();
    this.snapshots.shown = null;
    this.entry.left(this.parting !== null);
    this.followed.stop();
    this.store = new Store();
    this.drop();
    this.toasts = [];
    this.is_connected = false;
    this.was_connected = false;
    this.outbox.claim();
    for (const held of [this.channels, this.closed, this.gone]) held.clear();
    this.screen = screen;
    this.notice = notice;
    this.tell();
  }

  /** What is under way for a store that is no more. */
  drop() {
    this.marks.drop();
    this.listing.drop();
    this.histories.drop();
  }

  // ---- connection ----------------------------------------------------------------------------

  connection(state) {
    if (state !== 'connected') this.snapshots.write(true);
    this.is_connected = state === 'connected';
    this.was_connected ||= this.is_connected;
    if (this.is_connected) {
      this.between.clear();
      this.pulse.connected();
      this.listing.loaded();
      this.histories.connected();
      if (this.route.label && !this.histories.isFollowed(this.route.label)) this.histories.open(this.route.label);
    } else {
      this.store.disconnected();
    }
    this.outbox.claim();
    this.tell();
  }

  async refused(error) {
    if (error.code === 'role_changed') return this.guests.restart();
    if (error.code === 'cursor_ahead') {
      // Another cluster stands here now, or one from a backup.
      this.store = this.store.afresh();
      this.api.index = 0;
      this.snapshots.drop();
      this.drop();
      this.talk.forget(this.route.label);
      this.scheduled.receive({ type: 'resync' });
      this.followed.reload();
    } else {
      try {
        await this.api.renew();
      } catch {
        // The page's own node may be down, and then cannot confirm that the session has ended.
        if (this.guests.endNotice) this.ended(error);
        if (this.screen !== 'main') return;
        await pause(1000);
      }
    }
    if (this.screen === 'main') this.live.again();
  }

  frame(frame) {
    if (frame.type === 'cluster') return this.pulse.told(frame);
    // Imported users, conversations and messages have no frames, which is the same as having missed them.
    if (frame.type === 'import_ended') return this.frame({ ...frame, type: 'resync' });
    // Messages, members and reactions name people, and no frame says which name has ended.
    if (frame.type === 'person' && frame.renamed) this.frame({ type: 'resync', cursor: frame.cursor });
    if (frame.type === 'failed' && this.outbox.resolveConflict(frame)) return;
    this.guests.receive(frame);
    if (this.screen === 'loading') return; // A change of role has restarted the page.
    this.store.isMuted ??= (one) => this.kept.isQuiet(one);
    const was = this.store.outgoing(frame.request_id);
    // A mark that is on its way here is newer than one that comes back.
    this.store.receive(frame.type === 'read' && this.marks.isAhead(frame.conversation) ? { ...frame, unread: undefined } : frame);
    if (frame.type === 'failed' && was?.state === 'pending') {
      setTimeout(() => this.outbox.pump(), Math.min(RESEND_MS * Math.max(1, was.tries), RESEND_MAX_MS));
    }
    if (frame.type === 'sent' || was?.state === 'failed') this.outbox.pump();
    applyTeamFrame(this, frame);
    if (frame.message) this.people.hear([frame.message]);
    this.talk.heard(frame);
    this.dispatch(frame);
    if (frame.type === 'message') this.notices.hear(frame.message);
    if (frame.type === 'member') onMember(this, frame);
    if (frame.type === 'account' || frame.type === 'resync') this.members_version += 1;
    if (frame.type === 'account' && frame.deleted) this.gone.set(`@${frame.user}`, t('talk.gone'));
    this.settle();
    this.pacer.frame();
  }

  dispatch(frame) {
    this.followed.receive(frame);
    this.presence.receive(frame);
    this.activity.receive(frame);
    this.scheduled.receive(frame);
    this.channelNotices.receive(frame);
    this.previews.receive(frame);
    this.pending.receive(frame);
    this.pins.receive(frame);
    this.sections.receive(frame);
    this.not_notified = notesAfter(this.not_notified, frame);
    for (const listener of this.frame_listeners) listener(frame);
  }

  /** How a conversation is called: a group by its people. @param {string} label */
  called(label) {
    const [held, known] = [this.store.conversations.get(label), this.channels.get(label)];
    const people = held?.people.length ? held.people : known?.people;
    if (people?.length) return people.map((name) => this.people.called(name)).join(', ');
    if (label.startsWith('#')) return (known ?? held)?.title || label.slice(1);
    return label.slice(1) === this.store.me?.name ? t('talk.notes') : this.people.called(label);
  }

  /** `#channel`, or the names of the people in a direct conversation. @param {string} label */
  placeName(label) {
    const is_group = this.store.conversations.get(label)?.people.length > 0 || Boolean(this.channels.get(label)?.people);
    return label.startsWith('#') && !is_group ? label : this.called(label);
  }

  /** Has loaded again whatever turned out to be missing. */
  settle() {
    if (this.store.is_dirty) {
      this.store.is_dirty = false;
      this.listing.refreshIn(30);
    }
    const { label } = this.route;
    if (label && this.is_connected && this.store.conversations.get(label)?.is_stale) this.histories.reload(label);
    if (this.is_connected && this.talk.thread?.is_stale) this.histories.reload(this.talk.thread);
  }

  async askCluster(node, timeout_ms) {
    const answer = await this.api.attempt(node, 'GET', '/v1/cluster', undefined, null, { try_ms: timeout_ms });
    const is_refused = answer instanceof ApiError;
    if (node === this.nodes.own) this.between.heard(!is_refused).then(() => this.tell());
    return is_refused ? answer : answer.json;
  }

  /** Why there is no connection, where a node can say. */
  get fault() {
    const { known } = this.between;
    return known ? reason(known) : '';
  }

  pictured() {
    if (this.screen === 'main') this.team.meet();
    const { label } = this.route;
    if (label && this.pulse.state === 'waiting') this.histories.openBehind(label);
    this.tell();
  }

  wake() {
    if (this.screen !== 'main') return;
    if (document.hidden) {
      // It may be the last that this page does.
      this.drafts.hurry();
      this.marks.hurry();
      this.followed.marks.hurry();
      return;
    }
    this.outbox.claim();
    this.notices.look();
    this.followed.reload();
    this.email.wake();
    // A change of the team's retention has no frame.
    if (this.team.is_mine) this.pending.load();
    this.team.settings_version += 1;
    this.live.check();
    this.live.again();
    this.pulse.ask();
    this.tell();
  }

  // ---- conversations -------------------------------------------------------------------------

  /** @param {boolean} [is_from_page] whether the user has come from another address of this page */
  follow(is_from_page = false) {
    this.ticket = ticketOf(location.hash) ?? this.ticket;
    // The notice may be about an earlier link.
    if (is_from_page && ticketOf(location.hash)) this.notice = '';
    const route = routeOf(location.hash);
    // The view stays until the message is known to be readable.
    if (route.message && is_from_page && this.has_session) return void resolveMessageLink(this, route.message, true);
    this.route = route;
    if (this.team.is_guest && MEMBER_VIEWS.includes(this.route.view)) return this.entry.replace('#/');
    if (this.ticket !== null && this.screen === 'main') this.refuseTicket();
    if (this.route.message && this.screen === 'main') resolveMessageLink(this, this.route.message, false);
    this.entry.navigated();
    this.previews.navigated();
    this.tell();
  }

  /** @param {string | null} label */
  go(label) {
    location.hash = label === null ? '#/' : path(label);
  }

  /** The messages up to `seq` have been seen. @param {import('./histories.js').Source} label */
  seen(label, seq) {
    if (typeof label !== 'string') return this.followed.markRead(label.label, label.seq, seq, label.messages);
    const one = this.store.conversations.get(label);
    if (!one || this.snapshots.shown || !this.store.isUnreadTo(one, seq)) return;
    this.store.read(label, seq);
    this.marks.add(label, seq);
  }

  marked(label) {
    // How much is unread behind the mark is the nodes' to say.
    if (this.store.conversations.get(label)?.unread) this.store.is_dirty = true;
    this.settle();
  }

  // ---- messages ------------------------------------------------------------------------------

  edit(id, text) {
    return this.talk.write('PATCH', `/v1/messages/${id}`, { text: wellFormed(text) });
  }

  remove(id) {
    return this.talk.write('DELETE', `/v1/messages/${id}`);
  }

  // ---- channels ------------------------------------------------------------------------------

  async createChannel(name, topic, is_private, title = '') {
    const channel = await this.api.post('/v1/channels', { name, topic, private: is_private, title: title || undefined });
    onJoined(this, channel);
    return channel;
  }

  /** Talks to several people: in the group that there is, or a new one. @param {string[]} users */
  async openGroup(users) {
    const channel = await this.api.post('/v1/groups', { users });
    onJoined(this, channel);
    this.go(`#${channel.name}`);
  }

  async join(label) {
    const channel = await this.api.post(`/v1/channels/${label.slice(1)}/join`);
    this.store.conversation(label).is_stale = true;
    onJoined(this, channel);
    await this.histories.open(label);
  }

  async quit(label) {
    await this.marks.hurry();
    const departure = await this.api.post(`/v1/channels/${label.slice(1)}/leave`, { report: true });
    dropMessages(this.store.setMember(label, false));
    this.channels.delete(label);
    if (this.route.label === label) this.go(null);
    this.tell();
    return departure;
  }

  // ---- notices -------------------------------------------------------------------------------

  /** @param {any} what a sentence, or what went wrong @param {string} [deleted] a channel that the toast offers to restore */
  toast(what, deleted) {
    if (what.code === 'left') return;
    const toast = typeof what === 'string' ? { text: what, code: '', deleted, id: Math.random() } : { text: reason(what), code: what.code ?? '', id: Math.random() };
    this.toasts = [...this.toasts.filter((one) => !deleted || one.deleted !== deleted).slice(-2), toast];
    setTimeout(() => {
      this.toasts = this.toasts.filter((one) => one !== toast);
      this.tell();
    }, deleted ? 15_000 : 6000);
    this.tell();
  }
}
