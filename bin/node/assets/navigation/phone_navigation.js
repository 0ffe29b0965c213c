// What a narrow screen shows of the conversations that it has no room for: the tab bar, the badge on Back, and the banner
// for a message that arrives elsewhere.

import { isDirect } from '../messages/conversation.js';
import { h, icon, iconButton, say, set, show } from '../dom.js';
import { invalidatedBy } from '../messages/invalidation.js';
import { placeOf } from '../route.js';
import { activityCount, totals, urgentIn } from '../unread/unread.js';
import { t } from '../words.js';

/** @typedef {import('../app.js').App} App */

const COUNT_MAX = 99;
const BANNER_MS = 6_000;
/** The style sheet shows one pane at a time up to this width. */
export const NARROW = '(max-width:759px)';
/** @type {{name: string, sign: any, href: string}[]} */
const TABS = [
  { name: 'list', sign: 'home', href: '#/' },
  { name: 'dms', sign: 'thread', href: '#/dms' },
  { name: 'activity', sign: 'at', href: '#/activity' },
];

/** A number for direct messages and mentions, or a dot for other unread messages. */
class Badge {
  /** @param {string} testid */
  constructor(testid) {
    this.element = h('span', { class: 'nav-badge', 'data-testid': testid, 'aria-hidden': 'true', hidden: true });
  }

  /** Also adds the count to the link's name. @param {HTMLElement} link @param {string} name @param {{unread?: number, urgent: number}} counts */
  update(link, name, { unread = 0, urgent }) {
    show(this.element, unread + urgent > 0);
    say(this.element, urgent > COUNT_MAX ? `${COUNT_MAX}+` : urgent > 0 ? String(urgent) : '');
    set(link, 'aria-label', unread + urgent > 0 ? t('nav.unread', { name, count: urgent || unread }) : name);
  }
}

export class TabBar {
  /** @param {App} app */
  constructor(app) {
    this.app = app;
    this.narrow = matchMedia(NARROW);
    this.narrow.onchange = () => app.tell();
    this.tabs = TABS.map(({ name, sign, href }) => {
      const badge = new Badge(`nav-${name}-badge`);
      return {
        name,
        badge,
        link: h('a', { href, 'data-testid': `nav-${name}` }, icon(sign, 22), t(`nav.${name}`), ' ', badge.element),
      };
    });
    this.element = h(
      'nav',
      { class: 'tab-bar', 'data-testid': 'tab-bar', 'aria-label': t('nav.label'), hidden: true },
      ...this.tabs.map(({ link }) => link),
    );
  }

  update() {
    const { app } = this;
    // A conversation needs the room, and its message box belongs at the bottom.
    show(this.element, this.narrow.matches && app.route.view !== 'conversation');
    if (this.element.hidden) return;
    const direct = app.store
      .list()
      .filter(isDirect)
      .reduce((sum, conversation) => sum + urgentIn(app, conversation), 0);
    const counts = [{ unread: totals(app).unread, urgent: 0 }, { urgent: direct }, { urgent: activityCount(app) }];
    this.tabs.forEach(({ name, link, badge }, index) => {
      set(link, 'aria-current', app.route.view === name ? 'page' : null);
      badge.update(link, t(`nav.${name}`), counts[index]);
    });
  }
}

/** Leads from a conversation back to the tab from which it was opened, and shows what is new elsewhere. */
export class BackLink {
  /** @param {App} app */
  constructor(app) {
    this.app = app;
    this.badge = new Badge('back-badge');
    this.element = h(
      'a',
      { class: 'icon-button back', href: '#/', 'data-testid': 'back', 'aria-label': t('back') },
      icon('back'),
      this.badge.element,
    );
    this.narrow = matchMedia(NARROW);
  }

  /** @param {string} view the view that is shown now */
  remember(view) {
    if (view !== 'conversation')
      set(this.element, 'href', ['dms', 'activity', 'unreads', 'drafts'].includes(view) ? `#/${view}` : '#/');
  }

  /** @param {string} label the open conversation */
  update(label) {
    if (this.narrow.matches) this.badge.update(this.element, t('back'), totals(this.app, label));
  }
}

export class ArrivalBanner {
  /** @param {App} app */
  constructor(app) {
    this.app = app;
    /** @type {any} */
    this.message = null;
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    this.timer = undefined;
    this.element = h('aside', {
      class: 'arrival',
      'data-testid': 'arrival',
      'aria-label': t('nav.arrival'),
      hidden: true,
    });
  }

  /** @param {any} message @param {string} title @param {string} text */
  open(message, title, text) {
    if (!matchMedia(NARROW).matches) return;
    this.close();
    this.message = message;
    this.route = this.app.route;
    const link = h(
      'a',
      { href: placeOf(message), onclick: () => setTimeout(() => this.close()) },
      h('b', {}, h('bdi', {}, title)),
      h('span', { dir: 'auto' }, text),
    );
    this.element.replaceChildren(link, iconButton('close', t('close'), { onclick: () => this.close() }));
    show(this.element, true);
    this.timer = setTimeout(() => this.close(), BANNER_MS);
  }

  /** The user may reach the message by another way. */
  update() {
    const { label, thread } = this.app.route;
    if (
      this.message &&
      this.route !== this.app.route &&
      label === this.message.conversation &&
      (!this.message.thread_only || thread === this.message.thread)
    )
      this.close();
  }

  /** It must not outlive its message. @param {import('../../types/frames.js').Frame} frame */
  receive(frame) {
    if (this.message && invalidatedBy(frame, this.app.store.me?.name)?.(this.message)) this.close();
  }

  close() {
    clearTimeout(this.timer);
    this.message = null;
    this.element.replaceChildren();
    show(this.element, false);
  }
}
