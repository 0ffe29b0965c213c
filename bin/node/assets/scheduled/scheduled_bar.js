// The user's scheduled messages for the open conversation, above its message box.

import { h, icon, reconcile, say, show } from '../dom.js';
import { fullTime } from '../time/local_time.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { button } from '../ui/forms.js';
import { openSchedule } from './schedule_dialog.js';

/** The next ones are shown, and a link leads to the rest. */
const ROWS_MAX = 2;

export class ScheduledBar {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.list = h('ul', {});
    this.more = h('a', { href: '#/scheduled', hidden: true });
    this.element = h('div', { class: 'scheduled-bar', hidden: true }, this.list, this.more);
  }

  /** @param {string | null} label */
  update(label) {
    const { app } = this;
    const items = app.scheduled.items.filter(({ to, state }) => to === label && state === 'pending');
    show(this.element, items.length > 0);
    show(this.more, items.length > ROWS_MAX);
    say(this.more, items.length > ROWS_MAX ? t('scheduled.all', { count: items.length }) : '');
    reconcile(
      this.list,
      items.slice(0, ROWS_MAX),
      (item) => JSON.stringify(item),
      (item) => this.row(item),
      () => {},
    );
  }

  /** @param {import('./scheduled.js').Item} item */
  row(item) {
    const { app } = this;
    return h(
      'li',
      { 'data-testid': 'scheduled-here' },
      icon('clock', 16),
      h(
        'span',
        {},
        h('time', { datetime: item.at }, fullTime(item.at)),
        h(
          'bdi',
          { class: 'muted' },
          item.message && `${t('scheduled.reply')} \u00b7 `,
          visible(item.text.replace(/\s+/g, ' ')),
          item.every && ` \u00b7 ${t(`scheduled.repeats.${item.every}`)}`,
        ),
      ),
      button('scheduled-edit', t('scheduled.edit'), () => openSchedule(app, item)),
      button('scheduled-send', t('scheduled.now'), () => app.scheduled.sendNow(item)),
    );
  }
}
