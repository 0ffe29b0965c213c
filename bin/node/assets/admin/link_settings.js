// The team's settings for link previews and calls.

import { h, set, show } from '../dom.js';
import { t } from '../words.js';
import { input } from '../ui/forms.js';

export class LinkSettings {
  /** @param {import('../app.js').App} app @param {(settings: object) => unknown} save */
  constructor(app, save) {
    this.app = app;
    const options = ['off', 'public', 'all'].map((value) => h('option', { value }, t(`previews.${value}`)));
    this.scope = h(
      'select',
      { 'data-testid': 'link-previews', onchange: () => save({ link_previews: this.scope.value }) },
      ...options,
    );
    this.url = input('call_url', {
      id: 'call-url',
      type: 'url',
      required: false,
      pattern: '.*\\{room\\}.*',
      'data-testid': 'call-url',
    });
    const onsubmit = (/** @type {Event} */ event) => (
      event.preventDefault(),
      save({ call_url: this.url.value.trim() })
    );
    const about = (/** @type {string} */ title, /** @type {string} */ text) => [
      h('b', {}, title),
      h('small', { class: 'muted' }, text),
    ];
    this.element = h(
      'div',
      { class: 'stack', hidden: true },
      h(
        'label',
        { class: 'panel choice' },
        h('span', {}, ...about(t('previews.title'), t('previews.text'))),
        this.scope,
      ),
      h(
        'form',
        { class: 'panel', onsubmit },
        h(
          'label',
          { for: 'call-url', class: 'card-text' },
          ...about(t('call.url'), t('call.url.text', { example: 'https://meet.example.org/{room}' })),
        ),
        h(
          'div',
          { class: 'inline-form' },
          this.url,
          h('button', { type: 'submit', 'data-testid': 'call-url-save' }, t('channel.save')),
        ),
      ),
    );
  }

  /** @param {{link_previews?: string, call_url?: string}} settings they are absent until every node supports them */
  draw({ link_previews, call_url = '' }) {
    show(this.element, link_previews !== undefined);
    this.scope.value = link_previews;
    set(this.scope, 'disabled', this.app.team.role !== 'owner');
    if (document.activeElement !== this.url) this.url.value = call_url;
  }
}
