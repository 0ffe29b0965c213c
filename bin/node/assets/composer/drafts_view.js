// The Drafts view: what the user has begun to write in this browser.

import { h, icon, iconButton, reconcile, show } from '../dom.js';
import { labelOf } from '../drafts.js';
import { path, threadPath } from '../route.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { confirm } from '../view/dialogs.js';

/** @typedef {import('../app.js').App} App */
/** @typedef {{key: string, place: string, text: string}} Draft */

const EXCERPT_CHARS = 300;

/** The keys of the message boxes that hold a text, an unfinished edit or attachments. @param {App} app */
export function draftKeys({ drafts, files }) {
  const typed = [...drafts.keys()]
    .filter((key) => !/\|(id|reply|saving|also)$/.test(key))
    .map((key) => key.split('|')[0]);
  return [
    ...new Set([...typed, ...files.uploads.filter((upload) => !upload.is_queued).map(({ draft }) => draft)]),
  ].filter((key) => /^[#@]/.test(key));
}

export class DraftsView {
  /** @param {App} app */
  constructor(app) {
    this.app = app;
    this.list = h('ul', { class: 'cards feed' });
    this.none = h('p', { class: 'empty muted' }, t('drafts.none'));
    const back = h(
      'a',
      { class: 'icon-button back', href: '#/', 'data-testid': 'back', 'aria-label': t('back') },
      icon('back'),
    );
    this.element = h(
      'section',
      { class: 'page-view', 'data-testid': 'drafts-view', 'aria-label': t('feed.drafts') },
      h('header', { class: 'pane-head' }, back, h('div', { class: 'titles' }, h('h1', {}, t('feed.drafts')))),
      h('div', { class: 'scroll' }, h('div', { class: 'narrow' }, this.none, this.list)),
    );
  }

  update() {
    const drafts = draftKeys(this.app)
      .reverse()
      .map((key) => this.describe(key));
    show(this.none, drafts.length === 0);
    reconcile(
      this.list,
      drafts,
      (draft) => JSON.stringify(draft),
      (draft) => this.card(draft),
      () => {},
    );
  }

  /** @param {string} key @returns {Draft} */
  describe(key) {
    const { app } = this;
    const name = visible(app.placeName(labelOf(key)));
    const typed = JSON.parse(app.drafts.get(`${key}|edit`) ?? 'null')?.text ?? app.drafts.get(key);
    const text = [typed, ...this.uploads(key).map((upload) => upload.name)].filter(Boolean).join(' \u00b7 ');
    return {
      key,
      place: key.includes('/') ? t('feed.in_thread', { name }) : name,
      text: visible([...text.replace(/\s+/g, ' ')].slice(0, EXCERPT_CHARS).join('')),
    };
  }

  /** @param {string} key */
  uploads(key) {
    return this.app.files.uploads.filter((upload) => upload.draft === key && !upload.is_queued);
  }

  /** @param {Draft} draft */
  card({ key, place, text }) {
    const [label, thread] = key.split('/');
    const link = h(
      'a',
      {
        class: 'card',
        href: thread ? threadPath(label, Number(thread)) : path(label),
        'data-testid': 'draft-item',
        'data-unread': 0,
      },
      h('p', { class: 'feed-place' }, h('bdi', {}, place)),
      h('span', { class: 'gist', dir: 'auto' }, text),
    );
    return h(
      'li',
      { class: 'activity-item' },
      link,
      iconButton('trash', t('drafts.delete'), { 'data-testid': 'draft-delete', onclick: () => this.remove(key) }),
    );
  }

  /** @param {string} key */
  async remove(key) {
    const { app } = this;
    if (!(await confirm({ title: t('drafts.delete.ask'), text: t('drafts.delete.text'), act: t('drafts.delete') })))
      return;
    for (const suffix of ['', '|edit', '|reply', '|also']) app.drafts.delete(key + suffix);
    for (const upload of this.uploads(key)) app.files.drop(upload);
    app.drafts.hurry();
    app.tell();
  }

  hidden() {
    reconcile(this.list, [], String, String, () => {});
  }

  forget() {
    this.hidden();
  }
}
