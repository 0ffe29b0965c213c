// The timeline on the cluster page, newest event first.

import { h, show } from '../dom.js';
import { describeEvent } from './timeline.js';
import { locale, t } from '../words.js';

/** @typedef {import('./timeline.js').TimelineEvent} TimelineEvent */

export class ClusterTimeline {
  constructor() {
    /** @type {TimelineEvent[] | undefined} */
    this.events = undefined;
    this.list = h('ol', { tabindex: '0', 'aria-label': t('timeline.title') });
    this.hint = h('p', { class: 'muted' }, t('timeline.hint'));
    this.element = h(
      'div',
      { class: 'cluster-timeline', 'data-testid': 'cluster-timeline' },
      h('h2', {}, t('timeline.title')),
      this.list,
      this.hint,
    );
  }

  /** @param {import('./timeline.js').Timeline} timeline */
  update(timeline) {
    timeline.refresh();
    const { events } = timeline;
    if (events === this.events) return;
    this.events = events;
    show(this.element, events.length > 0);
    show(
      this.hint,
      events.every(({ kind }) => kind === 'started'),
    );
    this.list.replaceChildren(...events.filter(describeEvent).map(row).reverse());
  }
}

/** @param {TimelineEvent} event */
function row(event) {
  const time = new Date(event.time).toLocaleString(locale(), {
    month: 'short',
    day: 'numeric',
    hour: 'numeric',
    minute: '2-digit',
    second: '2-digit',
  });
  return h(
    'li',
    { 'data-kind': event.kind },
    h('span', {}, describeEvent(event)),
    h('time', { class: 'muted', datetime: event.time }, time),
  );
}
