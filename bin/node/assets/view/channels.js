// All channels that one may see, to be joined or opened.

import { h, icon, reconcile, say, show } from '../dom.js';
import { loadAtLeast } from '../connection/pagination.js';
import { path } from '../route.js';
import { knownChannels } from '../navigation/switcher.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { avatar } from './avatar.js';
import { openChannelDialog } from '../channels/new_channel.js';

const WAIT_MS = 150;

export class ChannelsView {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.items = [];
    this.is_shown = false;
    /** Of the channels that were asked for last. */
    this.version = 0;
    /** Counts what was asked for: only the last answer is shown. */
    this.turn = 0;
    this.filter = h('input', {
      type: 'search', 'data-testid': 'channels-filter', placeholder: t('channels.filter'), 'aria-label': t('channels.filter.label'),
      autocapitalize: 'none', spellcheck: 'false', oninput: () => this.changed(),
    });
    this.list = h('ul', { class: 'cards' });
    this.none = h('p', { class: 'empty muted' });
    this.more = h('button', { type: 'button', onclick: () => this.load(this.next) }, t('more'));
    this.element = h(
      'section',
      { class: 'page-view', 'data-testid': 'channels-view', 'aria-label': t('channels.title') },
      h(
        'header',
        { class: 'pane-head' },
        h('a', { class: 'icon-button back', href: '#/', 'data-testid': 'back', 'aria-label': t('back') }, icon('back')),
        h('div', { class: 'titles' }, h('h1', {}, t('channels.title'))),
        h('button', { type: 'button', class: 'primary', onclick: () => openChannelDialog(app) }, t('channels.new')),
      ),
      h('div', { class: 'scroll' }, h('div', { class: 'narrow' }, this.filter, this.none, this.list, this.more)),
    );
  }

  hidden() {
    this.is_shown = false;
  }

  /** Clears the view: the user has signed out. */
  forget() {
    clearTimeout(this.timer);
    this.is_shown = false;
    this.turn += 1;
    this.items = [];
    this.next = null;
    this.filter.value = '';
    this.draw();
  }

  update() {
    if (!this.is_shown || this.version !== this.app.channels_version) {
      this.is_shown = true;
      this.version = this.app.channels_version;
      this.load(null);
    }
    this.draw();
  }

  changed() {
    clearTimeout(this.timer);
    this.timer = setTimeout(() => this.load(null), WAIT_MS);
  }

  async load(after) {
    const bare = this.filter.value.trim().toLowerCase().replace(/^#/, '').replace(/[^a-z0-9._-]/g, '');
    const query = `match=${encodeURIComponent(bare ? `*${bare}*` : '*')}&limit=50`;
    const turn = (this.turn += 1);
    try {
      const page = await loadAtLeast(this.app, `/v1/channels?${query}`, after, !after && query === this.query ? this.items.length : 0);
      if (turn !== this.turn) return;
      this.query = query;
      const text = this.filter.value.trim().replace(/^#/, '');
      // No name matches a text in another script.
      if (text !== '' && bare === '') Object.assign(page, { items: [], next: null });
      const titled = knownChannels(this.app, text, 50).filter(({ name }) => this.app.channels.has(`#${name}`));
      page.items = [...(after ? [] : titled), ...page.items.filter(({ name }) => !titled.some((it) => it.name === name))];
      this.items = after ? [...this.items, ...page.items] : page.items;
      this.next = page.next;
      for (const item of page.items) this.app.channels.set(`#${item.name}`, item);
    } catch (error) {
      this.app.toast(error);
    }
    this.draw();
  }

  draw() {
    const make = (item) => this.make(item);
    // Group DMs are in the sidebar, under the names of their people.
    const channels = this.items.filter((item) => !item.people);
    reconcile(this.list, channels, (item) => item.name, make, (element, item) => this.fill(element, item));
    show(this.more, Boolean(this.next));
    show(this.none, channels.length === 0 && !this.next);
    say(this.none, t(this.filter.value ? 'channels.unfound' : 'channels.none'));
  }

  make({ name, ...item }) {
    const label = `#${name}`;
    const join = () => this.app.join(label).then(() => this.app.go(label), (error) => this.app.toast(error));
    const parts = {
      title: h('bdi', {}),
      topic: h('p', { dir: 'auto' }),
      note: h('small', { class: 'muted' }),
      join: h('button', { type: 'button', class: 'primary', 'data-testid': 'channel-join', onclick: join }, t('channels.join')),
      open: h('a', { class: 'button', 'data-testid': 'channel-open', href: path(label) }, t('channels.open')),
    };
    const element = h(
      'li',
      { class: 'card', 'data-testid': 'channel-row', 'data-channel': name },
      avatar(label, { is_private: item.private }),
      h('div', { class: 'card-text' }, parts.title, parts.topic, parts.note),
      h('div', { class: 'push' }, parts.join, parts.open),
    );
    element.parts = parts;
    return element;
  }

  fill(element, item) {
    const known = this.app.channels.get(`#${item.name}`) ?? item;
    const count = t('members', { n: known.members });
    say(element.parts.title, visible(known.title ?? known.name));
    say(element.parts.topic, visible(known.topic));
    say(element.parts.note, [known.title && `#${known.name}`, known.private && t('private'), known.archived && t('channels.archived'), count].filter(Boolean).join(' \u00b7 '));
    show(element.parts.join, !known.member);
    show(element.parts.open, known.member);
  }
}
