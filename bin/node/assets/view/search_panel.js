// The search panel beside the main view.

import { h } from '../dom.js';

export class SearchPanel {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.element = h('aside', { class: 'search-panel', hidden: true });
  }

  open() {}

  /** Called whenever the app's state has changed. */
  update() {}

  /** Called when the user has signed out, and before the page is rebuilt in another language. */
  forget() {}
}
