// Short notices that go by themselves.

import { h, reconcile, say, set } from '../dom.js';
import { t } from '../words.js';
import { undoAction } from '../undo/undo.js';

export class Toasts {
  constructor(app) {
    this.app = app;
    this.element = h('div', { class: 'toasts', role: 'status', 'aria-live': 'polite' });
  }

  update() {
    reconcile(
      this.element,
      this.app.toasts,
      (toast) => String(toast.id),
      () => h('p', { class: 'toast', 'data-testid': 'toast' }, h('span')),
      (element, toast) => {
        say(element.firstChild, toast.text);
        const deletion = this.app.pending.find('delete_channel', toast.deleted);
        if (!deletion?.may_undo) element.children[1]?.remove();
        else if (!element.children[1]) element.append(h('button', { type: 'button', class: 'link', 'data-testid': 'toast-undo', onclick: () => undoAction(this.app, deletion) }, t('undo.act')));
        set(element, 'data-code', toast.code);
      },
    );
  }
}
