// A thread beside its conversation; where there is little room, in its place.

import { lastOwn } from '../messages/conversation.js';
import { h, icon, iconButton, say, set, show } from '../dom.js';
import { path } from '../route.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { acts, rights } from './acts.js';
import { Composer } from './composer.js';
import { GuestNote } from '../guests/guests_view.js';
import { rows } from './message.js';
import { MessageList } from '../messages/message_list.js';
import { NotNotified } from '../notifications/not_notified_view.js';
import { EphemeralList } from '../commands/private_reply.js';
import { Reader } from '../messages/reader.js';

export class ThreadView {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** @type {import('../thread.js').Thread | null} */
    this.thread = null;
    this.composer = new Composer(app, {
      send: (message) => this.send(message),
      last: () => this.thread && lastOwn(this.thread, this.unsent(), app.store.me?.name),
      up: () => this.log.steps.enter(),
      place: () => ({ reply_to: this.parent(), thread_only: this.is_thread_only }),
    });
    this.also = h('input', { type: 'checkbox', 'data-testid': 'also-send', onchange: () => this.setAlso(this.also.checked) });
    this.also_text = h('span', {});
    this.also_row = h('label', { class: 'check also-send' }, this.also, this.also_text);
    this.composer.element.append(this.also_row);
    this.missed = new NotNotified(app);
    this.guests = new GuestNote(app);
    this.follow = iconButton('bell', t('thread.follow'), { 'data-testid': 'follow-thread', onclick: () => this.on.follow(this.thread?.root, this.follow.getAttribute('aria-pressed') !== 'true') });
    this.on = {
      ...acts(app, this.composer, (message) => this.reader.lead(message.seq)),
      leave: () => this.composer.input.focus(),
    };
    const attributes = { class: 'messages', 'aria-label': t('thread.title') };
    this.log = new MessageList(app, { label: () => this.thread?.label ?? '', composer: this.composer, on: this.on, attributes, is_thread: true });
    this.scroller = this.log.element;
    this.top = h('p', { class: 'top muted', hidden: true }, t('talk.earlier'));
    this.scroller.prepend(this.top);
    this.reader = new Reader(app, this.log, 'reply');
    this.ephemeral = new EphemeralList(app, this.composer, this.scroller);
    this.under = h('p', { class: 'topic' });
    this.close = h('a', { class: 'icon-button', 'data-testid': 'close-thread', 'aria-label': t('close'), title: t('close') }, icon('close'));
    /** They are in the document while there is a thread to be seen. */
    this.parts = [h('header', { class: 'pane-head' }, h('div', { class: 'titles' }, h('h2', {}, t('thread.title')), this.under), this.follow, this.close), this.guests.element, this.reader.element, this.ephemeral.element, this.missed.element, this.composer.element];
    this.element = h('aside', { class: 'conversation thread', 'data-testid': 'thread', 'aria-label': t('thread.title'), hidden: true, onkeydown: (event) => this.key(event) });
    this.composer.tray.catch(this.element);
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
      this.reader.open(thread);
      const is_same = this.composer.draft === `${label}/${seq}`;
      this.composer.use(label, seq);
      if (!is_same) this.setAlso(app.drafts.has(`${label}/${seq}`) && app.drafts.has(`${label}/${seq}|also`));
      set(this.close, 'href', path(label));
    }
    this.reader.follow(`${label}/${seq}`);
    const { may_write, may_start, may_act } = rights(app, label);
    const name = visible(app.placeName(label));
    const is_shown = may_write && root !== undefined;
    const appears = is_shown && (is_other || this.composer.element.hidden);
    say(this.under, name);
    say(this.also_text, t(name.startsWith('#') ? 'thread.also' : 'thread.also.direct', { name }));
    show(this.also_row, may_start);
    this.also.checked &&= may_start;
    show(this.composer.element, is_shown);
    show(this.follow, may_act && root !== undefined);
    set(this.follow, 'aria-pressed', String(app.followed.get(label, seq) !== undefined));
    this.composer.update();
    this.ephemeral.update(label, seq);
    this.missed.update(label, seq);
    this.guests.update(label);
    this.reader.update(app.followed.isLoaded, (marker) => this.draw(thread, marker));
    if (appears) this.composer.focus();
  }

  draw({ readable, more_before, more_after, is_loaded, root }, marker) {
    const shown = rows({ messages: readable, more_before, more_after }, this.unsent(), { me: this.app.store.me?.name ?? '', marker, may_group: false });
    this.log.draw(shown, this.reader.target, root?.id ?? '');
    show(this.top, more_before);
    set(this.scroller, 'aria-busy', String(!is_loaded));
  }

  /** The unsent replies. */
  unsent() {
    const { label, readable, root } = this.thread;
    const ids = new Set([root?.id, ...readable.map(({ id }) => id)]);
    return this.app.store.unsent(label, readable).filter((item) => ids.has(item.reply_to ?? ''));
  }

  /** The choice is a part of the draft. @param {boolean} is_on */
  setAlso(is_on) {
    this.also.checked = is_on;
    this.app.drafts.set(`${this.composer.draft}|also`, is_on ? 'on' : '');
  }

  get is_thread_only() {
    return !this.also.checked;
  }

  /** The message that a reply answers: the root or, if that was deleted, the last reply. */
  parent() {
    const { root, readable = [] } = this.thread ?? {};
    return (root?.deleted ? readable.at(-1) : root)?.id;
  }

  /** Nothing of it is left. */
  forget() {
    if (this.thread === null) return;
    this.composer.leave();
    this.thread = null;
    this.composer.forget();
    this.ephemeral.update(null);
    this.also.checked = false;
    this.reader.open(null);
    this.element.replaceChildren();
  }

  /** What answers nothing else answers what began it. */
  send(message) {
    const reply = { ...message, to: this.thread?.label, reply_to: message.reply_to ?? this.parent(), thread_only: this.is_thread_only };
    if (!this.thread || !this.app.outbox.add(reply)) return false;
    this.setAlso(false);
    this.reader.showSent();
    return true;
  }

  /** Esc closes it, unless something in it took that. */
  key(event) {
    if (event.key !== 'Escape' || event.shiftKey || event.isComposing || event.defaultPrevented || this.thread === null) return;
    event.preventDefault();
    this.app.go(this.thread.label);
  }
}
