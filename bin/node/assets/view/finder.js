// Finds people and channels by the beginning of their names, and messages by their texts, from anywhere (Ctrl or
// Cmd + K). Names stand first, since they are there at once; nothing moves when the texts come.

import { pause } from '../api.js';
import { h, icon, reconcile, say, set, show } from '../dom.js';
import { invalidatedBy } from '../messages/invalidation.js';
import { followLink } from '../navigation/links.js';
import { findPeople, knownPeople, matchesName, matchesPerson } from '../people/people_search.js';
import { isSearch, searchError, seek } from '../seek.js';
import { directPartners, knownChannels, matchingViews, recentConversations } from '../navigation/switcher.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { avatar } from './avatar.js';
import { authorTag } from '../integrations/bot_tag.js';
import { dialog } from './dialogs.js';
import { heading, hit, hitPath } from './hits.js';

const WAIT_MS = 120;
const NODES_MS = 150;
const LIMIT = 20;
/** Names above the texts. */
const NAMES_ABOVE = 5;
/** The search panel has the others. */
const HITS_MAX = 8;
const HEADING = { key: 'heading' };
const ALL_RESULTS = { key: 'all' };

/**
 * @param {import('../app.js').App} app
 * @param {string} [begun] what is looked for at first: `@` for people alone
 * @param {(label: string) => void} [onForward] takes the chosen conversation, instead of opening it
 */
export function openFinder(app, begun = '', onForward) {
  if (document.querySelector('dialog[open]')) return;
  new Finder(app, begun, onForward);
}

class Finder {
  constructor(app, begun, onForward) {
    this.app = app;
    this.onForward = onForward;
    /** All that can be chosen: names, messages, and the link to the search panel. @type {any[]} */
    this.items = [];
    this.names = [];
    this.hits = [];
    /** The look through the texts that is under way. @type {Promise<void> | null} */
    this.seeking = null;
    /** What is said when nothing is listed. */
    this.said = '';
    this.chosen = 0;
    /** To whom one writes at once, where these are several; null for one conversation. @type {Map<string, any> | null} */
    this.picked = null;
    this.several = h('button', { type: 'button', 'aria-pressed': 'false', 'data-testid': 'finder-several', hidden: !app.has_session || app.team.is_guest || Boolean(onForward), onclick: () => this.pickSeveral() }, t('find.several'));
    this.picks = h('div', { class: 'picks', role: 'group', 'aria-label': t('find.picked') });
    this.write = h('button', { type: 'button', class: 'primary wide', 'data-testid': 'finder-write', hidden: true, onclick: () => this.writeToPicked() });
    this.list = h('ul', { class: 'people finder-list', role: 'listbox', id: 'finder-list', 'aria-label': t('find.list') });
    this.none = h('p', { class: 'muted finder-none', role: 'status' });
    this.input = h('input', {
      'data-testid': 'finder-input',
      type: 'search',
      placeholder: t(onForward ? 'forward.hint' : 'find.hint'),
      role: 'combobox',
      'aria-expanded': 'true',
      'aria-controls': 'finder-list',
      'aria-label': t('find.title'),
      autocapitalize: 'none',
      autocomplete: 'off',
      spellcheck: 'false',
      oninput: () => this.changed(),
      onkeydown: (event) => this.key(event),
    });
    this.element = dialog('finder', t(onForward ? 'message.forward' : 'find.title'), this.input, this.several, this.picks, this.write, this.none, this.list);
    this.element.classList.add('finder');
    this.element.addEventListener('close', app.onFrame((frame) => this.dropInvalidated(frame)));
    this.input.value = begun;
    this.input.focus();
    this.search();
  }

  changed() {
    clearTimeout(this.timer);
    /** What is listed is not what was typed last. */
    this.is_behind = true;
    this.timer = setTimeout(() => this.search(), WAIT_MS);
  }

  async search() {
    const text = this.input.value.trim().toLowerCase();
    const bare = text.replace(/^[@#]/, '').replace(/[^a-z0-9._-]/g, '');
    const match = encodeURIComponent(`${bare}*`);
    const turn = (this.turn = (this.turn ?? 0) + 1);
    const query = text.replace(/^[@#]/, '');
    const recent = text === '' && this.picked === null ? recentConversations(this.app, LIMIT) : [];
    if (recent.length > 0) {
      Object.assign(this, { names: recent, hits: [], chosen: 0, is_behind: false, seeking: null });
      return this.draw();
    }
    // Names are ASCII. Without this check, a query in another script, or of punctuation, would list everyone.
    const is_name = query === '' || (bare !== '' && bare === query.replace(/[\s\p{P}]/gu, (sign) => ('._-'.includes(sign) ? sign : '')));
    const ask = (kind) => !is_name ? { items: [] } : this.app.get(`/v1/${kind}?match=${match}&limit=${LIMIT}`).catch(() => ({ items: [] }));
    const asked = Promise.all([
      text.startsWith('#') ? { items: [] } : ask('users'),
      text.startsWith('@') || this.picked ? { items: [] } : ask('channels'),
      text.startsWith('#') || query === '' ? [] : findPeople(this.app, query, LIMIT),
    ]);
    // What the page knows is listed without the nodes if they are slow or away.
    const early = await Promise.race([asked, pause(NODES_MS)]);
    if (turn !== this.turn) return;
    this.listNames(text, bare, early ?? [{ items: [] }, { items: [] }, text.startsWith('#') ? [] : knownPeople(this.app, query).slice(0, LIMIT)]);
    const finish = (answers) => {
      if (turn !== this.turn) return null;
      if (!early) this.listNames(text, bare, answers, this.items[this.chosen]?.key);
      return this.hasTexts(text) ? this.seek(turn) : null;
    };
    this.seeking = asked.then(finish);
  }

  hasTexts(text) {
    return this.picked === null && !this.onForward && isSearch(text);
  }

  /** @param {string} [chosen] the key of the item that stays chosen */
  listNames(text, bare, [users, channels, called], chosen) {
    const [query, has_texts] = [text.replace(/^[@#]/, ''), this.hasTexts(text)];
    this.is_behind = this.input.value.trim().toLowerCase() !== text;
    const me = this.app.store.me?.name;
    const found = new Map([...(text.startsWith('#') ? [] : directPartners(this.app, query)), ...users.items, ...called].map((it) => [it.name, it]));
    const people = [...found.values()].filter((it) => !it.deleted && this.isOffered(it.name, me)).map((it) => ({
      label: `@${it.name}`,
      called: it.name === me ? t('talk.notes') : it.display_name,
      note: it.suspended ? t('find.suspended') : matchesName(it, query) ? '' : visible(it.job_title ?? ''),
      is_title_match: !matchesName(it, query),
      is_suspended: it.suspended,
      is_bot: it.bot,
      is_guest: it.role === 'guest',
    }));
    const titled = text.startsWith('@') || this.picked ? [] : knownChannels(this.app, query, LIMIT);
    const matching = new Map([...titled, ...channels.items].map((it) => [it.name, it]));
    const rooms = [...matching.values()].filter((it) => !it.people && (it.member || !this.onForward)).map((it) => ({
      label: `#${it.name}`,
      called: it.title,
      note: [it.private && t('private'), it.members !== undefined && t('members', { n: it.members })].filter(Boolean).join(' \u00b7 '),
      is_private: it.private,
    }));
    const groups = this.picked || /^[@#]/.test(text) ? [] : this.groups(query);
    const views = this.picked || this.onForward ? [] : matchingViews(text);
    const names = [...people, ...rooms, ...groups, ...views].sort((one, other) => rank(this.app, one, bare) - rank(this.app, other, bare));
    this.names = names.slice(0, has_texts ? NAMES_ABOVE : names.length).map((item) => ({ ...item, key: item.label }));
    this.hits = [];
    this.said = has_texts ? t('find.looking') : t('find.none');
    this.chosen = Math.max(0, this.names.findIndex(({ key }) => key === chosen));
    this.draw();
  }

  /** Returns the user's group DMs in which every part of the query matches somebody. */
  groups(query) {
    const { app } = this;
    const matches = (people) => (part) => people.some((name) => matchesPerson({ name, display_name: app.people.called(name) }, part));
    const parts = query.split(/[\s,]+/).filter(Boolean);
    if (parts.length === 0 && query !== '') return [];
    const found = app.store.list().filter(({ people }) => people.length > 0 && parts.every(matches(people)));
    return found.slice(0, LIMIT).map(({ label, people }) => ({ label, called: app.called(label), note: t('members', { n: people.length + 1 }), is_group: true }));
  }

  /** Looks for the newest messages. */
  async seek(turn) {
    const isWanted = () => turn === this.turn && this.element.open;
    try {
      const page = await seek(this.app, this.input.value.trim(), null, isWanted, HITS_MAX);
      if (!isWanted()) return;
      this.app.people.hear(page.items);
      this.hits = page.items.map((message) => ({ key: message.id, message }));
      this.said = t('find.nothing');
    } catch (error) {
      if (!isWanted()) return;
      this.said = searchError(error);
    }
    this.draw();
  }

  dropInvalidated(frame) {
    const isInvalid = invalidatedBy(frame, this.app.store.me?.name);
    if (!isInvalid || !this.hits.some(({ message }) => isInvalid(message))) return;
    this.hits = this.hits.filter(({ message }) => !isInvalid(message));
    this.chosen = 0;
    this.draw();
  }

  openPanel() {
    this.element.close();
    this.app.searchPanel.open(this.input.value.trim());
  }

  /** Nobody twice; and oneself for notes alone, where the nodes take them. */
  isOffered(name, me) {
    if (this.picked?.has(`@${name}`)) return false;
    return name !== me || (this.app.has_session && this.picked === null);
  }

  pickSeveral() {
    this.picked = this.picked === null ? new Map() : null;
    set(this.several, 'aria-pressed', String(this.picked !== null));
    this.showPicked();
    this.input.focus();
    this.search();
  }

  showPicked() {
    const picked = [...(this.picked ?? new Map()).values()];
    const drop = (item) => (this.picked?.delete(item.label), this.showPicked(), this.search());
    const name = (item) => visible(item.called || item.label.slice(1));
    this.picks.replaceChildren(...picked.map((item) => h('button', { type: 'button', 'aria-label': t('find.unpick', { name: name(item) }), onclick: () => drop(item) }, name(item), icon('close', 14))));
    show(this.write, picked.length > 0);
    say(this.write, t('find.write', { n: picked.length }));
  }

  async writeToPicked() {
    const users = [...(this.picked ?? new Map()).keys()].map((label) => label.slice(1));
    this.element.close();
    if (users.length === 1) this.app.go(`@${users[0]}`);
    else await this.app.openGroup(users).catch((error) => this.app.toast(error));
  }

  draw() {
    const all = this.hits.length > 0 ? [ALL_RESULTS] : [];
    this.items = [...this.names, ...this.hits, ...all];
    const chosen = this.items[this.chosen];
    const shown = [...this.names, ...(this.hits.length > 0 ? [HEADING] : []), ...this.hits, ...all];
    reconcile(this.list, shown, (item) => item.key, (item) => this.make(item), (element, item) => {
      if (item === HEADING) return;
      set(element, 'aria-selected', String(item === chosen));
      if (item === chosen) element.scrollIntoView({ block: 'nearest' });
    });
    set(this.input, 'aria-activedescendant', chosen ? `finder-${chosen.key}` : null);
    // The count is for screen readers only while the list is visible.
    const is_listed = this.items.length > 0;
    say(this.none, is_listed ? (this.hits.length > 0 ? t('find.count', { n: this.hits.length }) : '') : this.said);
    this.none.classList.toggle('unseen', is_listed);
  }

  make(item) {
    if (item === HEADING) return heading();
    const option = { role: 'option', id: `finder-${item.key}`, onclick: () => this.take(item) };
    if (item.message) return hit(this.app, item.message, option);
    if (item.view) return h('li', { ...option, 'data-testid': 'finder-view' }, h('span', { class: 'avatar channel' }, icon('list')), item.called);
    if (item === ALL_RESULTS) return h('li', { ...option, class: 'finder-all', 'data-testid': 'finder-all' }, icon('search', 18), t('find.all'));
    return h(
      'li',
      { ...option, 'data-testid': 'finder-item', 'data-target': item.label },
      avatar(item.label, { is_private: item.is_private, is_group: item.is_group, called: item.called }),
      h('bdi', {}, visible(item.called || item.label.slice(1))),
      authorTag({ bot: item.is_bot || this.app.people.isBot(item.label), guest: item.is_guest || this.app.people.isGuest(item.label) }),
      Boolean(item.called) && !item.is_group && h('small', { class: 'muted' }, visible(item.label)),
      h('small', { class: 'muted push' }, item.note || (item.label.startsWith('@') && !item.is_bot ? t('find.person') : '')),
    );
  }

  key(event) {
    // Enter and Esc belong to an input method while it composes.
    if (event.isComposing || event.keyCode === 229) return;
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step && this.items.length > 0) {
      event.preventDefault();
      this.chosen = (this.chosen + step + this.items.length) % this.items.length;
      this.draw();
    } else if (event.key.toLowerCase() === 'f' && event.shiftKey && (event.ctrlKey || event.metaKey)) {
      event.preventDefault();
      this.openPanel();
    } else if (event.key === 'Escape') {
      // A search field would only be emptied by it.
      event.preventDefault();
      this.element.close();
    } else if (event.key === 'Enter') {
      event.preventDefault();
      this.enter();
    }
  }

  /** Enter acts on what was typed last: a search that is still due runs first. */
  async enter() {
    if (this.is_behind) {
      clearTimeout(this.timer);
      await this.search();
    }
    if (this.items.length === 0) await this.seeking;
    const item = this.items[this.chosen];
    if (item && this.element.open && !this.is_behind) this.take(item);
  }

  take(item) {
    if (item === ALL_RESULTS) {
      this.openPanel();
      return;
    }
    if (item.message || item.view) {
      this.element.close();
      followLink(this.app, item.view ? `#/${item.view}` : hitPath(item.message));
      return;
    }
    if (this.picked !== null) {
      this.picked.set(item.label, item);
      this.input.value = '';
      this.showPicked();
      this.search();
      return;
    }
    this.element.close();
    if (this.onForward) this.onForward(item.label);
    else this.app.go(item.label);
  }
}

/** An exact match comes first, then the user's own conversations. Job titles and suspended users come last. */
function rank({ store }, item, text) {
  return item.label.slice(1) === text ? 0 : item.is_suspended ? 4 : item.is_title_match ? 3 : store.conversations.get(item.label)?.is_member ? 1 : 2;
}
