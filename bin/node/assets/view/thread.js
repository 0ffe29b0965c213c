// A thread beside its conversation; where there is little room, in its place.

import { h, icon, iconButton, say, set, show } from '../dom.js';
import { hasFollowLevel } from '../levels.js';
import { path } from '../route.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { acts, rights } from './acts.js';
import { Composer } from './composer.js';
import { GuestNote } from './guests.js';
import { rows } from './message.js';
import { MessageList } from './message_list.js';
import { NotNotified } from './not_notified.js';
import { Place } from './place.js';
import { EphemeralList } from './private_reply.js';

export class ThreadView {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** @type {import('../thread.js').Thread | null} */
    this.thread = null;
    this.composer = new Composer(app, {
      send: (message) => this.send(message),
      last: () => this.thread?.messages.filter((one) => one.author === app.store.me?.name && !one.deleted).pop(),
      up: () => this.log.steps.enter(),
      place: () => ({ reply_to: this.parent(), thread_only: this.is_thread_only }),
    });
    this.also = h('input', { type: 'checkbox', 'data-testid': 'also-send' });
    this.also_text = h('span', {});
    this.also_row = h('label', { class: 'check also-send' }, this.also, this.also_text);
    this.composer.element.append(this.also_row);
    this.missed = new NotNotified(app);
    this.guests = new GuestNote(app);
    this.follow = iconButton('bell', t('thread.follow'), { 'data-testid': 'follow-thread', onclick: () => this.on.follow(this.thread?.root) });
    this.on = {
      ...acts(app, this.composer, (message) => this.scroller.querySelector(`[data-seq="${message.seq}"]`)?.scrollIntoView({ block: 'center' })),
      leave: () => this.composer.input.focus(),
    };
    const attributes = { class: 'messages', 'aria-label': t('thread.title') };
    this.log = new MessageList(app, { label: () => this.thread?.label ?? '', composer: this.composer, on: this.on, attributes, is_thread: true });
    this.scroller = this.log.element;
    this.place = new Place(this.scroller, this.log.list, () => this.see());
    this.ephemeral = new EphemeralList(app, this.composer, this.scroller);
    this.under = h('p', { class: 'topic' });
    this.close = h('a', { class: 'icon-button', 'data-testid': 'close-thread', 'aria-label': t('close'), title: t('close') }, icon('close'));
    /** They are in the document while there is a thread to be seen. */
    this.parts = [h('header', { class: 'pane-head' }, h('div', { class: 'titles' }, h('h2', {}, t('thread.title')), this.under), this.follow, this.close), this.guests.element, this.scroller, this.ephemeral.element, this.missed.element, this.composer.element];
    this.element = h('aside', { class: 'conversation thread', 'data-testid': 'thread', 'aria-label': t('thread.title'), hidden: true, onkeydown: (event) => this.key(event) });
    this.composer.tray.catch(this.element);
    new ResizeObserver(() => this.place.settle(null)).observe(this.scroller);
  }

  /** @param {import('../thread.js').Thread | null} thread */
  update(thread) {
    show(this.element, thread !== null);
    if (thread === null) return this.forget();
    const is_other = this.thread !== thread;
    const { app } = this;
    const { label, seq, root } = thread;
    if (is_other) {
      this.composer.leave();
      this.thread = thread;
      this.element.replaceChildren(...this.parts);
      this.log.clear();
      this.place.reset();
      if (this.composer.draft !== `${label}/${seq}`) this.also.checked = false;
      this.composer.use(label, seq);
      set(this.close, 'href', path(label));
    }
    if (this.route !== app.route && app.route.reply) this.place.hold(app.route.reply);
    this.route = app.route;
    const { may_write, may_start, may_follow } = rights(app, label);
    const name = visible(app.placeName(label));
    const is_shown = may_write && root !== undefined;
    const appears = is_shown && (is_other || this.composer.element.hidden);
    say(this.under, name);
    say(this.also_text, t(name.startsWith('#') ? 'thread.also' : 'thread.also.direct', { name }));
    show(this.also_row, hasFollowLevel(app) && may_start);
    this.also.checked &&= may_start;
    show(this.composer.element, is_shown);
    show(this.follow, may_follow && root !== undefined);
    set(this.follow, 'aria-pressed', String(app.followed.get(label, seq) !== undefined));
    this.composer.update();
    this.ephemeral.update(label, seq);
    this.missed.update(label, seq);
    this.guests.update(label);
    const me = app.store.me?.name ?? '';
    const ids = new Set(thread.messages.map(({ id }) => id));
    const unsent = app.store.unsent(label, thread.messages).filter((item) => ids.has(item.reply_to ?? ''));
    const anchor = this.place.anchor();
    const shown = rows({ messages: thread.messages, more_before: false, more_after: false }, unsent, { me, marker: null, may_group: false });
    this.log.draw(shown, app.route.reply ?? null, root?.id ?? '');
    set(this.scroller, 'aria-busy', String(!thread.is_loaded));
    this.place.settle(anchor);
    if (appears) this.composer.focus();
    this.see();
  }

  /** Marks the thread as read while its end is on the screen. */
  see() {
    const { thread } = this;
    if (!thread?.is_loaded || document.hidden || !this.place.is_at_end || this.scroller.clientHeight === 0) return;
    this.app.followed.markRead(thread.label, thread.seq, thread.messages.at(-1)?.seq ?? 0);
  }

  get is_thread_only() {
    return hasFollowLevel(this.app) && !this.also.checked;
  }

  /** The message that a reply answers: the root or, if that was deleted, the last reply. */
  parent() {
    const { root, messages = [] } = this.thread ?? {};
    return (root?.deleted ? messages.at(-1) : root)?.id;
  }

  /** Nothing of it is left. */
  forget() {
    if (this.thread === null) return;
    this.composer.leave();
    this.thread = null;
    this.composer.forget();
    this.ephemeral.update(null);
    this.also.checked = false;
    this.log.clear();
    this.element.replaceChildren();
  }

  /** What answers nothing else answers what began it. */
  send(message) {
    const reply = { ...message, to: this.thread?.label, reply_to: message.reply_to ?? this.parent(), thread_only: this.is_thread_only };
    if (!this.thread || !this.app.outbox.add(reply)) return false;
    this.also.checked = false;
    this.place.toEnd();
    return true;
  }

  /** Esc closes it, unless something in it took that. */
  key(event) {
    if (event.key !== 'Escape' || event.shiftKey || event.isComposing || event.defaultPrevented || this.thread === null) return;
    event.preventDefault();
    this.app.go(this.thread.label);
  }
}
