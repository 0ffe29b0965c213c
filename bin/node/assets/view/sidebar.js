// The team's name, the conversations in their sections, and the ways to everything else. A conversation
// keeps its place by its name. If the user groups by unread, it stands above, and stays there while it is open.

import { ambiguousTitles } from '../channels/channel_names.js';
import { closeConversation, isHidden, mayClose } from '../channels/closing.js';
import { h, icon, iconButton, reconcile, say, set, show } from '../dom.js';
import { helpUrl } from '../ui/help.js';
import { labelOf } from '../drafts.js';
import { path } from '../route.js';
import { isWhole, standsHow } from '../standing.js';
import { visible } from '../text.js';
import { activityCount, hasNews, markAllRead, markRead, threadCounts, urgentIn } from '../unread/unread.js';
import { t } from '../words.js';
import { avatar } from './avatar.js';
import { botTag, guestTag } from '../integrations/bot_tag.js';
import { draftKeys } from '../composer/drafts_view.js';
import { openFinder } from './finder.js';
import { time } from './invite.js';
import { leaveChannel } from '../channels/membership.js';
import { openChannelDialog } from '../channels/new_channel.js';
import { openPause, pauseText } from '../notifications/notification_controls.js';
import { openDirectory } from '../people/people_directory.js';
import { openSaved } from '../pins/pins_and_saved.js';
import { NARROW } from '../navigation/phone_navigation.js';
import { menu } from './popover.js';
import { presenceText } from '../people/presence_view.js';
import { openNewSection, openSectionChoice, openSectionMenu } from '../navigation/section_dialogs.js';
import { SidebarScroller, collapsedSections, toggleSection } from '../navigation/sidebar_navigation.js';
import { Beginnings } from './start.js';
import { ZoneOffer } from '../people/zone_offer.js';

/** Conversations of a section that are shown at first: the latest. */
const ROWS_MAX = 200;
const DIRECT_ROWS_MAX = 20;
const COUNT_MAX = 999;
/** The type of the data that a dragged row carries. */
const DRAGGED = 'application/x-holdfast-conversation';
/** The preference that groups unread conversations at the top. */
const GROUPING = 'sidebar';
/** A phone has room for few rows, so there the unread ones come first unless this is set. */
const PHONE_UNGROUPED = 'phone-sidebar';

export class Sidebar {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.narrow = matchMedia(NARROW);
    /** The open conversation, and whether it stood among the unread ones when it was opened. */
    this.open = { label: /** @type {string | null} */ (null), was_unread: false };
    this.names = new Intl.Collator();
    this.team = h('h1', { 'data-testid': 'team' });
    /** The controls that guests do not have. */
    this.for_members = [
      h('a', { class: 'icon-button', href: '#/channels', 'data-testid': 'open-channels', 'aria-label': t('side.browse'), title: t('side.browse') }, icon('hash', 17)),
      iconButton('plus', t('side.create'), { 'data-testid': 'create-channel', onclick: () => openChannelDialog(app) }),
    ];
    this.until = h('p', { class: 'guest-note', 'data-testid': 'guest-until', hidden: true });
    this.sections = {
      unread: section('side.unread'),
      favourites: section('side.favourites'),
      channels: section('side.channels', ...this.for_members),
      people: section('side.people', iconButton('people', t('directory.title'), { 'data-testid': 'open-directory', onclick: () => openDirectory(app) }), iconButton('plus', t('side.write'), { onclick: () => openFinder(app, '@') })),
    };
    /** The sections of which every row was asked for. */
    this.whole = new Set();
    for (const [name, { more }] of Object.entries(this.sections)) more.addEventListener('click', () => this.showWhole(name));
    for (const name of ['channels', 'people']) this.takeDrops(this.sections[name].element, '');
    /** The user's own sections. */
    this.own = h('div', {});
    this.beginnings = new Beginnings(app);
    this.guestHint = h('p', { class: 'muted' }, t('guest.no_channels'));
    this.empty = h('div', { class: 'side-start' }, this.guestHint, this.beginnings.element);
    this.loading = h('p', { class: 'empty muted' }, t('loading'));
    this.who = h('span', { class: 'me-name' });
    this.sign = h('span', {});
    this.me = h('a', { class: 'me', href: '#/account', 'data-testid': 'me' }, this.sign, this.who);
    this.cluster = h(
      'a',
      { class: 'icon-button cluster-link', href: '#/cluster', 'data-testid': 'open-cluster', 'aria-label': t('cluster.title') },
      icon('cluster'),
      h('span', { class: 'dot' }),
    );
    this.look = h('a', { class: 'icon-button', href: '#/team', 'data-testid': 'open-team', 'aria-label': t('team.title'), title: t('team.title') }, icon('people'));
    this.saved = iconButton('save', t('saved.title'), { 'data-testid': 'open-saved', onclick: () => openSaved(app) });
    this.pause = iconButton('bell', t('controls.pause'), { 'data-testid': 'open-pause', 'aria-haspopup': 'menu', onclick: () => openPause(app, this.pause) });
    this.options = iconButton('more', t('side.options'), { 'data-testid': 'sidebar-menu', 'aria-haspopup': 'menu', onclick: () => this.openOptions() });
    this.feeds = { unreads: feed('unreads', 'unread'), threads: feed('threads', 'thread'), activity: feed('activity', 'at'), drafts: feed('drafts', 'edit'), scheduled: feed('scheduled', 'clock') };
    /** It leads to a failed message, whose conversation may no longer be listed. */
    this.failed = h('a', { class: 'row-link error', 'data-testid': 'failed-messages', hidden: true });
    /** The conversations with a draft. @type {Set<string>} */
    this.drafted = new Set();
    const { notices } = app;
    this.offer = h(
      'div',
      { class: 'offer', 'data-testid': 'notify-offer', hidden: true },
      h('p', {}, t('notice.offer')),
      h('button', { type: 'button', class: 'primary', 'data-testid': 'notify-on', onclick: () => notices.ask() }, t('notice.on')),
      h('button', { type: 'button', onclick: () => notices.decline() }, t('notice.no')),
    );
    this.zone = new ZoneOffer(app);
    this.scroller = new SidebarScroller(Object.values(this.feeds).map(({ link }) => link), this.failed, this.empty, ...this.sectionElements(), this.loading);
    this.element = h(
      'nav',
      { class: 'sidebar', 'data-testid': 'sidebar', 'aria-label': t('side.label') },
      h(
        'header',
        { class: 'sidebar-head' },
        this.team,
        this.saved,
        iconButton('search', t('side.find'), { 'data-testid': 'open-finder', onclick: () => openFinder(app) }),
        this.options,
      ),
      this.scroller.element,
      this.offer,
      this.zone.element,
      this.until,
      h('footer', { class: 'sidebar-foot' }, this.me, this.pause, this.look, this.cluster),
    );
  }

  update() {
    const { app } = this;
    // What is archived is found among the channels.
    const is_kept = ({ label, unread }) => unread > 0 || label === app.route.label || !app.channels.get(label)?.archived;
    const items = app.store.list().filter((one) => is_kept(one) && !isHidden(app, one));
    this.follow(app.route.label);
    show(this.empty, items.length === 0 && app.listing.is_loaded);
    show(this.guestHint, app.team.is_guest);
    this.beginnings.update();
    show(this.offer, items.length > 0 && app.notices.is_open);
    show(this.loading, items.length === 0 && !app.listing.is_loaded);
    this.zone.update();
    this.foot();
    this.showFeeds(items);
    this.drafted = new Set([...app.drafts.labels(), ...app.files.uploads.filter((one) => !one.is_queued).map(({ draft }) => labelOf(draft))]);
    const failed = app.store.outbox.filter(({ state }) => state === 'failed');
    show(this.failed, failed.length > 0);
    say(this.failed, failed.length > 0 ? t('outbox.failed', { n: failed.length }) : '');
    set(this.failed, 'href', failed[0] && path(failed[0].to));
    this.ambiguous = ambiguousTitles(items.filter(isChannel).map(({ label }) => [label, app.called(label)]));
    const make = (one) => this.make(one);
    const own = app.sections.all;
    reconcile(this.own, own, ({ id }) => id, ({ id }) => this.makeSection(id), (element, { name }) => say(element.querySelector('h2 span'), visible(name)));
    this.scroller.update();
    const places = items.map((one) => this.section(one));
    for (const [name, { element, list, more, toggle }] of [...Object.entries(this.sections), ...own.map(({ id }) => [`:${id}`, this.own.held.get(id).parts])]) {
      // The latest come first.
      const all = items.filter((_, at) => places[at] === name);
      const is_collapsed = collapsedSections(app).includes(name);
      const rows_max = is_collapsed ? 0 : this.whole.has(name) ? Infinity : name === 'people' ? DIRECT_ROWS_MAX : ROWS_MAX;
      const is_shown = (one, place) => place < rows_max || one.label === app.route.label || hasNews(app, one) || (!is_collapsed && app.channels.get(one.label)?.newcomers);
      const held = this.sorted(all.filter(is_shown));
      set(toggle, 'aria-expanded', String(!is_collapsed));
      toggle.onclick = () => toggleSection(app, name);
      reconcile(list, held, (one) => one.label, make, (row, one) => this.fill(row, one));
      show(more, held.length < all.length && !is_collapsed);
      say(more, t('side.all', { count: all.length }));
      show(element, all.length > 0 || (name !== 'unread' && name !== 'favourites'));
    }
  }

  /** Whether unread conversations come first. */
  get is_grouped() {
    const { items } = this.app.kept;
    return this.narrow.matches ? !items.has(PHONE_UNGROUPED) : items.has(GROUPING);
  }

  sectionElements() {
    const { unread, favourites, channels, people } = this.sections;
    return [unread.element, favourites.element, this.own, channels.element, people.element];
  }

  /** @param {string} name */
  showWhole(name) {
    this.whole.add(name);
    this.update();
  }

  /** @param {string} id */
  makeSection(id) {
    const options = iconButton('more', t('sections.options'), { 'data-testid': 'section-menu', 'aria-haspopup': 'menu', onclick: () => openSectionMenu(this.app, options, id) });
    const parts = section('sections.section', options);
    parts.more.addEventListener('click', () => this.showWhole(`:${id}`));
    set(parts.element, 'data-testid', 'own-section');
    this.takeDrops(parts.element, id);
    return Object.assign(parts.element, { parts });
  }

  /** A row that is dropped on the element moves to this section. @param {HTMLElement} element @param {string} id */
  takeDrops(element, id) {
    const { app } = this;
    element.addEventListener('dragover', (event) => event.dataTransfer.types.includes(DRAGGED) && event.preventDefault());
    element.addEventListener('drop', (event) => {
      const one = app.store.conversations.get(event.dataTransfer.getData(DRAGGED));
      if (!one?.id) return;
      event.preventDefault();
      app.sections.move(one, id).catch((error) => app.toast(error));
    });
  }

  /** The links to the views that list messages from all conversations. */
  showFeeds(items) {
    const { app } = this;
    const threads = threadCounts(app);
    const mentions = activityCount(app);
    for (const [name, unread, urgent] of [['unreads', items.filter((one) => hasNews(app, one)).length, 0], ['threads', threads.unread, threads.urgent], ['activity', mentions, mentions], ['drafts', draftKeys(app).length, 0], ['scheduled', 0, 0]]) {
      const { link, badge } = this.feeds[name];
      set(link, 'aria-current', app.route.view === name ? 'page' : null);
      set(link, 'data-unread', unread);
      set(link, 'data-called', urgent > 0);
      link.classList.toggle('has-unread', unread > 0 && name !== 'drafts');
      say(badge, counted(urgent || unread));
      show(badge, unread > 0);
    }
  }

  openOptions() {
    const { app } = this;
    const { is_grouped } = this;
    menu(this.options, t('side.options'), [
      { sign: 'check', text: t('read.all'), testid: 'mark-all-read', act: () => markAllRead(app) },
      { sign: 'list', text: t(is_grouped ? 'side.ungroup' : 'side.group'), testid: 'group-unread', act: () => (this.narrow.matches ? app.kept.set(PHONE_UNGROUPED, is_grouped ? 'ungrouped' : '') : app.kept.set(GROUPING, is_grouped ? '' : 'unread')) },
      { sign: 'plus', text: t('sections.new'), testid: 'new-section', act: () => openNewSection(app) },
      { sign: 'help', text: t('help.title'), testid: 'open-help', act: () => open(helpUrl(app), '_blank', 'noopener') },
    ]);
  }

  /** The context menu of a conversation. */
  openRowMenu(event, label) {
    const { app } = this;
    const one = app.store.conversation(label);
    const { kept } = app;
    const is_kept = kept.is_there && one.id;
    const items = [
      one.unread > 0 && { sign: 'check', text: t('read.one'), testid: 'mark-read', act: () => markRead(app, label) },
      is_kept && { sign: 'star', text: t('talk.favourite'), testid: 'row-favourite', is_on: kept.isFavourite(one), act: () => kept.setFavourite(one, !kept.isFavourite(one)) },
      is_kept && { sign: 'mute', text: t(kept.isQuiet(one) ? 'side.unmute' : 'side.mute'), testid: 'row-mute', act: () => kept.setNotifies(one, kept.isQuiet(one) ? '' : 'none') },
      is_kept && { sign: 'list', text: t('sections.move'), testid: 'move-to-section', act: () => openSectionChoice(app, one) },
      mayClose(app, one) && { sign: 'close', text: t('talk.close'), testid: 'row-close', act: () => closeConversation(app, label) },
      label.startsWith('#') && { sign: 'leave', text: t('talk.leave'), testid: 'row-leave', act: () => leaveChannel(app, label).catch((error) => app.toast(error)) },
    ].filter(Boolean);
    if (items.length === 0) return;
    event.preventDefault();
    const link = event.currentTarget;
    const open = () => menu(link, t('more'), items);
    // Releasing the button outside a popover would close it.
    if (event.buttons === 0) open();
    else addEventListener('pointerup', () => setTimeout(open), { once: true });
  }

  /** Opens the next unread conversation below the open one, or above it. @param {number} by 1 or -1 */
  toUnread(by) {
    const rows = [...this.element.querySelectorAll('.row-link[data-conversation]')];
    const at = rows.findIndex((row) => row.dataset.conversation === this.app.route.label);
    const ordered = [...rows.slice(at + 1), ...rows.slice(0, Math.max(at, 0))];
    const isNew = ({ classList, dataset }) => classList.contains('has-unread') || (dataset.unread !== '0' && dataset.called !== undefined);
    const next = (by > 0 ? ordered : ordered.reverse()).find(isNew);
    if (next) this.app.go(next.dataset.conversation);
    else this.app.toast(t('side.read'));
  }

  /** Shows the signed-in user, the team, and the state of the cluster. */
  foot() {
    const { app } = this;
    const { cluster } = app.pulse;
    say(this.team, visible(app.team.name));
    const name = app.store.me?.name ?? '';
    const called = app.people.called(name);
    if (this.sign.dataset.name !== `${name} ${called}`) {
      this.sign.dataset.name = `${name} ${called}`;
      this.sign.replaceChildren(avatar(name, { called, has_presence: true }));
    }
    say(this.who, visible(app.people.called(name)));
    show(this.pause, app.has_session);
    set(this.pause, 'title', pauseText(app, name) || t('controls.pause'));
    const is_paused = pauseText(app, name) !== '';
    if (this.pause.classList.contains('paused') !== is_paused) this.pause.replaceChildren(icon(is_paused ? 'mute' : 'bell'));
    this.pause.classList.toggle('paused', is_paused);
    show(this.look, app.team.is_mine);
    for (const control of [...this.for_members, this.cluster]) show(control, !app.team.is_guest);
    const { until } = app.guests;
    say(this.until, until ? t('guest.until', { time: time(until) }) : '');
    show(this.until, Boolean(until));
    show(this.saved, app.has_session);
    set(this.look, 'aria-current', app.route.view === 'team' ? 'page' : null);
    set(this.me, 'title', t('side.account', { name }));
    set(this.me, 'aria-current', app.route.view === 'account' ? 'page' : null);
    set(this.cluster, 'aria-current', app.route.view === 'cluster' ? 'page' : null);
    const is_lost = app.pulse.is_unheard || (cluster !== null && !cluster.serves);
    set(this.cluster, 'data-state', is_lost ? 'lost' : cluster === null || isWhole(cluster) ? 'good' : 'edge');
    set(this.cluster, 'title', cluster === null ? t('cluster.title') : t('cluster.how', { how: standsHow(cluster) }));
  }

  follow(label) {
    if (this.open.label === label) return;
    this.open = { label: null, was_unread: false };
    const one = label === null ? null : this.app.store.conversations.get(label);
    this.open = { label, was_unread: Boolean(one) && this.section(one) === 'unread' };
  }

  /** @param {import('../store.js').Conversation} one */
  section(one) {
    const { kept } = this.app;
    const { is_grouped } = this;
    if (is_grouped && one.label === this.open.label && this.open.was_unread) return 'unread';
    // What is to be quiet calls nobody away.
    if (is_grouped && one.unread > 0 && one.label !== this.open.label && (!kept.isQuiet(one) || one.mentions > 0)) return 'unread';
    const own = this.app.sections.of(one);
    if (own !== undefined) return `:${own}`;
    if (kept.isFavourite(one)) return 'favourites';
    return isChannel(one) ? 'channels' : 'people';
  }

  /** Channels first, then people, each by name. */
  sorted(items) {
    const named = items.map((one) => ({ one, kind: Number(!isChannel(one)), name: this.app.called(one.label) }));
    return named.sort((one, other) => one.kind - other.kind || this.names.compare(one.name, other.name)).map(({ one }) => one);
  }

  make({ label }) {
    const unread = h('span', { class: 'unread', 'data-testid': 'unread' });
    const sign = h('span', { class: 'row-sign' });
    const name = h('bdi', { class: 'row-name' });
    const status = h('small', { class: 'row-status', dir: 'auto' });
    const told = h('span', { class: 'unseen' });
    const presence = h('span', { class: 'unseen' });
    const draft = h('span', { role: 'img', 'aria-label': t('side.draft'), title: t('side.draft'), 'data-testid': 'draft', hidden: true }, icon('edit', 14));
    const link = h(
      'a',
      { class: 'row-link', href: path(label), 'data-testid': 'conversation', 'data-conversation': label, oncontextmenu: (event) => this.openRowMenu(event, label), ondragstart: (event) => event.dataTransfer.setData(DRAGGED, label) },
      sign,
      name,
      presence,
      status,
      draft,
    );
    const element = h('li', {}, link);
    element.parts = { link, sign, name, presence, status, draft, unread, told };
    return element;
  }

  fill(element, one) {
    const { link, sign, name, presence, status, draft, unread, told } = element.parts;
    const { people, channels, clock, kept } = this.app;
    const is_private = channels.get(one.label)?.private === true;
    const called = this.app.called(one.label);
    const has_guests = channels.get(one.label)?.has_guests === true && !this.app.team.is_guest;
    // A message changes one row of hundreds. A person's row also depends on the clock.
    const state = `${called} ${is_private} ${has_guests} ${one.unread} ${one.mentions} ${kept.isQuiet(one)} ${this.ambiguous.has(one.label)} ${this.drafted.has(one.label)} ${this.app.route.label === one.label}`;
    if (isChannel(one) && element.state === state) return;
    element.state = state;
    if (mayClose(this.app, one) && !element.parts.close) link.after((element.parts.close = iconButton('close', t('talk.close'), { class: 'icon-button row-close', tabindex: '-1', 'data-testid': 'close-conversation', onclick: () => closeConversation(this.app, one.label) })));
    if (has_guests && !element.parts.eye) name.after((element.parts.eye = h('span', { role: 'img', 'aria-label': t('side.guests'), title: t('side.guests'), 'data-testid': 'row-guests' }, icon('eye', 14))));
    if (element.parts.eye) show(element.parts.eye, has_guests);
    if (sign.dataset.sign !== `${called} ${is_private}`) {
      sign.dataset.sign = `${called} ${is_private}`;
      sign.replaceChildren(avatar(one.label, { is_private, called, size: 'tiny', is_group: one.people.length > 0, has_presence: true }));
      say(name, visible(called));
    }
    if (people.isBot(one.label) && !element.parts.tag) name.after((element.parts.tag = botTag(true)));
    if (people.isGuest(one.label) && !element.parts.guest) name.after((element.parts.guest = guestTag()));
    if (element.parts.guest) show(element.parts.guest, people.isGuest(one.label));
    const is_suspended = people.isSuspended(one.label);
    say(status, this.ambiguous.has(one.label) ? one.label : is_suspended ? t('team.suspended') : visible(people.status(one.label, clock.now())));
    say(presence, one.label.startsWith('@') && !is_suspended ? presenceText(this.app, one.label.slice(1)) : '');
    show(draft, this.drafted.has(one.label) && this.app.route.label !== one.label);
    const is_quiet = kept.isQuiet(one);
    const urgent = urgentIn(this.app, one);
    set(link, 'aria-current', this.app.route.label === one.label ? 'page' : null);
    set(link, 'data-unread', one.unread);
    set(link, 'data-called', urgent > 0);
    set(link, 'data-badge', urgent || one.unread);
    link.classList.toggle('has-unread', one.unread > 0 && !is_quiet);
    link.classList.toggle('quiet', is_quiet);
    say(unread, counted(urgent || one.unread));
    say(told, t(one.mentions > 0 ? 'side.mentioned' : 'side.count'));
    if (one.unread > 0 && !unread.parentElement) link.append(unread, told);
    if (one.unread === 0 && unread.parentElement) {
      unread.remove();
      told.remove();
    }
  }
}

function counted(count) {
  return count > COUNT_MAX ? `${COUNT_MAX}+` : String(count);
}

function feed(name, sign) {
  const badge = h('span', { class: 'unread', 'data-testid': `${name}-badge` });
  const link = h('a', { class: 'row-link', href: `#/${name}`, 'data-testid': `open-${name}` }, h('span', { class: 'row-sign feed-sign' }, icon(sign, 16)), h('span', { class: 'row-name' }, t(`feed.${name}`)), badge);
  return { link, badge };
}

function section(title, ...buttons) {
  const list = h('ul', { class: 'conversations' });
  const more = h('button', { type: 'button', class: 'side-more', 'data-testid': 'all-rows', hidden: true });
  const toggle = h('button', { type: 'button', class: 'section-toggle', 'data-testid': 'section-toggle' }, icon('fold'), h('span', {}, t(title)));
  return { list, more, toggle, element: h('section', { class: 'side-section' }, h('header', {}, h('h2', {}, toggle), ...buttons), list, more) };
}

/** A group is its people's. @param {import('../store.js').Conversation} one */
function isChannel(one) {
  return one.label.startsWith('#') && one.people.length === 0;
}
