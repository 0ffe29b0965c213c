// Calls somebody who does not look: by a notification of the browser, for what each conversation is meant to
// call them for. Whoever does look, and whoever has the page read out, is told within the page.
//
// What always holds:
// - Nothing is told that any device of theirs has read by then.
// - Of several windows with this page one tells it.

import { pause } from './api.js';
import { conversationOf, factsOf } from './notifications/notify_facts.js';
import { notifyReason } from './notifications/notify_rule.js';
import { Ringing } from './calls/ringing.js';
import { isSoundOn, playTone } from './notifications/sound.js';
import { visible } from './text.js';
import { t } from './words.js';
import { inLine } from './formatting/rich.js';
import { showNotification } from './offline/worker_registration.js';

/** So long a device may take to show the message. */
const WAIT_MS = 2_000;
/** So long another window may be late with the same message. */
const TAKEN_MS = 10_000;
const TOAST_CHARS_MAX = 200;
const ANSWERED = 'holdfast-notify';

export class Notices {
  /** @param {import('./app.js').App} app */
  constructor(app) {
    this.app = app;
    /** Told to whoever has the page read out. */
    this.onSay = (/** @type {string} */ _text) => {};
    /** Called for a message that notifies the user while they look at another conversation. @type {(message: any, title: string, text: string) => void} */
    this.onArrival = () => {};
    /** Set by the view: whether the list in which a message arrives is attended. @type {(message: any) => boolean} */
    this.isShown = () => false;
    this.ringing = new Ringing(app);
    this.is_declined = answered();
    this.look();
  }

  /** What the browser allows, as of now: it takes its time to say so. */
  look() {
    this.permission = this.can ? Notification.permission : 'denied';
  }

  /** Can this browser notify? Some can only from a service worker, or to pages that come by TLS. */
  get can() {
    return 'Notification' in globalThis && isSecureContext && (this.app.push.worker !== null || !/Android|iPhone|iPad/.test(navigator.userAgent));
  }

  get is_on() {
    return this.permission === 'granted';
  }

  /** Is it to be offered? Not twice to whoever has said no. */
  get is_open() {
    return this.permission === 'default' && !this.is_declined;
  }

  /** A browser asks whoever sits there, and only after a click. */
  async requestPermission() {
    await Notification.requestPermission();
    this.look();
    this.app.tell();
    return this.is_on;
  }

  /** Turns notifications on, with push if the team has it: a phone stops a page soon after the user leaves it. */
  async ask() {
    if (await this.requestPermission()) await this.app.push.turnOn().catch((error) => this.app.toast(error));
  }

  /** It is not offered here any more. */
  decline() {
    this.is_declined = answered(true);
    this.app.tell();
  }

  /** Somebody wrote something just now. */
  async hear(message) {
    const { app } = this;
    const { me, conversations } = app.store;
    const one = conversations.get(message.conversation);
    if (!one || !me || message.deleted || message.author === me.name) return;
    // This reply may be the one that makes the user follow its thread.
    if (message.thread_only) await app.followed.loaded;
    const is_ringing = this.ringing.mayRing(message) && (await this.ringing.ring(message));
    const facts = factsOf(app, message);
    if (facts.isRead || (is_ringing && app.attention.isPresent)) return;
    const is_wanted = notifyReason(facts) !== null;
    const from = visible(app.people.called(message.author));
    const is_direct = one.label.startsWith('@');
    const title = is_direct ? from : t('notice.in', { name: from, place: visible(conversationOf(app, message).people.length > 0 ? app.called(one.label) : one.label) });
    const text = visible(inLine(message, (name) => app.people.called(name)));
    if (app.attention.isPresent) {
      const is_open = this.isShown(message);
      if (is_open || is_wanted) this.onSay(`${is_open ? from : title}: ${text}`);
      if (!is_wanted || is_open || this.isPaused()) return;
      this.onArrival(message, title, text);
      playTone();
      return;
    }
    if (!is_wanted || this.isPaused() || !(this.is_on || isSoundOn())) return;
    let is_deleted = false;
    const unsubscribe = app.onFrame((frame) => (is_deleted ||= frame.type === 'deleted' && frame.message.id === message.id));
    await pause(WAIT_MS);
    unsubscribe();
    if (app.store.me !== me || app.attention.isPresent || factsOf(app, message).isRead || is_deleted || app.store.find(one.label, message.seq)?.deleted) return;
    // The permission may have been withdrawn since it was last read.
    await once(message.id, () => (is_ringing || playTone(), this.is_on && showNotification({ title, body: text, tag: one.label, message: message.id }).catch(() => this.look())));
  }

  isSilent() {
    return !this.is_on || this.isPaused();
  }

  /** Whether the user has paused notifications, or is in their quiet hours. */
  isPaused() {
    const { kept, people, store, clock } = this.app;
    return kept.isResting(new Date()) || people.pausedUntil(store.me?.name, clock.now()) !== null;
  }

  /** Announces a reminder, or a scheduled message that was not sent. */
  alert(notification) {
    if (this.app.attention.isPresent) this.app.toast([notification.title, [...notification.body].slice(0, TOAST_CHARS_MAX).join('')].filter(Boolean).join(': '));
    else if (!this.isSilent()) once(notification.message, () => showNotification(notification).catch(() => this.look()));
  }
}

/** Done by the first window that comes to it. */
async function once(id, act) {
  if (!navigator.locks) return act();
  await navigator.locks.request(`holdfast-notice-${id}`, { ifAvailable: true }, async (lock) => {
    if (lock === null) return;
    act();
    await pause(TAKEN_MS);
  });
}

/** Has somebody answered here? @param {boolean} [now] they do so now */
function answered(now) {
  try {
    if (now) localStorage.setItem(ANSWERED, 'no');
    return localStorage.getItem(ANSWERED) !== null;
  } catch {
    return true;
  }
}
