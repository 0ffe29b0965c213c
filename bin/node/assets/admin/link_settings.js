// The team's settings for link previews and calls.

import { h, set, show } from '../dom.js';
import { t } from '../words.js';
import { input } from '../ui/forms.js';
import { LiveForm, Setting, textField } from '../ui/live_form.js';

export class LinkSettings {
  /** @param {import('../app.js').App} app @param {(settings: object) => Promise<unknown>} save */
  constructor(app, save) {
    this.app = app;
    const options = ['off', 'public', 'all'].map((value) => h('option', { value }, t(`previews.${value}`)));
    this.scope = h('select', { 'data-testid': 'link-previews' }, ...options);
    this.previews = new Setting(this.scope, { title: t('previews.title'), note: t('previews.text') }, (scope) =>
      save({ link_previews: scope }),
    );
    const help = t('call.url.text', { example: 'https://meet.example.org/{room}' });
    this.url = input('call_url', {
      id: 'call-url',
      type: 'url',
      required: false,
      pattern: '.*\\{room\\}.*',
      // Browsers show it when the pattern does not match.
      title: help,
      'data-testid': 'call-url',
    });
    this.calls = new LiveForm('call-url', { url: textField(this.url) }, ({ url }) =>
      save({ call_url: String(url).trim() }),
    );
    this.element = h(
      'div',
      { class: 'stack', hidden: true },
      this.previews.element,
      h(
        'form',
        { class: 'panel', ...this.calls.onSubmit },
        h(
          'label',
          { for: 'call-url', class: 'card-text' },
          h('b', {}, t('call.url')),
          h('small', { class: 'muted' }, help),
        ),
        h(
          'div',
          { class: 'inline-form' },
          this.url,
          h('button', { type: 'submit', 'data-testid': 'call-url-save' }, t('channel.save')),
        ),
        this.calls.result,
      ),
    );
  }

  /** @param {{link_previews?: string, call_url?: string}} settings they are absent until every node supports them */
  draw({ link_previews, call_url = '' }) {
    show(this.element, link_previews !== undefined);
    this.previews.show(link_previews ?? 'off');
    set(this.scope, 'disabled', this.app.team.role !== 'owner');
    this.calls.draw({ url: call_url });
  }
}
