// The repeating messages that have posted in a channel, which its moderators can stop.

import { h, say, show } from '../dom.js';
import { loadPages } from '../connection/pagination.js';
import { messagePath } from '../route.js';
import { visible } from '../text.js';
import { fullTime } from '../time/local_time.js';
import { reason, t } from '../words.js';
import { confirm } from '../view/dialogs.js';
import { button, showRows } from '../ui/forms.js';

const PAGES_MAX = 50;

export class RepeatingList {
  /** @param {import('../app.js').App} app @param {() => string} label returns the channel's current label */
  constructor(app, label) {
    this.app = app;
    this.label = label;
    this.list = h('ul', { class: 'integration-rows' });
    this.note = h('p', { class: 'muted', role: 'status' }, t('loading'));
    this.error = h('p', { class: 'error', role: 'alert', hidden: true });
    this.tab = { name: 'repeating', text: t('repeating.title'), content: [this.note, this.error, this.list] };
  }

  get path() {
    return `/v1/channels/${this.label().slice(1)}/repeating`;
  }

  /** @param {unknown} [failure] of the request before */
  async load(failure) {
    try {
      const { items } = await loadPages(this.app, this.path, PAGES_MAX);
      say(this.note, t(items.length > 0 ? 'repeating.text' : 'repeating.none'));
      showRows(
        this.list,
        'repeating-row',
        items.map((item) => this.row(item)),
      );
    } catch (error) {
      failure = error;
    }
    say(this.error, failure ? reason(failure) : '');
    show(this.error, Boolean(failure));
  }

  /** @param {{id: string, user: string, every: string, at: string, message?: string}} item */
  row({ id, user, every, at, message }) {
    const name = this.app.people.called(user);
    const close = () => this.list.closest('dialog').close();
    return {
      id: `${id}-${message}`,
      title: name,
      details: [t(`scheduled.repeats.${every}`), t('repeating.next', { time: fullTime(at) })],
      actions: () => [
        message && h('a', { href: messagePath(message), onclick: close }, t('repeating.last')),
        button('repeating-stop', t('repeating.stop.act'), () => this.stop(id, visible(name))),
      ],
    };
  }

  /** @param {string} id @param {string} name */
  async stop(id, name) {
    const question = {
      title: t('repeating.stop'),
      text: t('repeating.stop.text', { name }),
      act: t('repeating.stop.act'),
    };
    if (!(await confirm(question))) return;
    await this.app.api.call('DELETE', `${this.path}/${id}`).then(
      () => this.load(),
      (error) => this.load(error),
    );
  }
}
