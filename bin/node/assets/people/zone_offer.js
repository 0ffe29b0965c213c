// Offers the browser's time zone once to a user whose profile has none.

import { h, say, show } from '../dom.js';
import { t } from '../words.js';
import { button } from '../ui/forms.js';

/** The preference that is set once the user has answered, on any device. */
const ANSWERED = 'hint:time-zone';

export class ZoneOffer {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
    const answered = () => app.kept.set(ANSWERED, '1');
    const accept = button('zone-accept', t('zone.accept'), () =>
      app.team.introduce({ time_zone: this.zone }).then(answered, (error) => app.toast(error)),
    );
    accept.className = 'primary';
    this.text = h('p');
    this.element = h(
      'div',
      { class: 'offer zone-offer', 'data-testid': 'zone-offer', hidden: true },
      this.text,
      accept,
      button('zone-decline', t('notice.no'), answered),
    );
  }

  update() {
    const { kept, people, store } = this.app;
    const me = store.me?.name ?? '';
    // Browsers that hide the user's zone report UTC.
    const isKnown = /^(?!Etc)\w+\//.test(this.zone);
    show(
      this.element,
      isKnown && kept.is_there && !kept.items.has(ANSWERED) && people.isListed(me) && !people.known.get(me)?.time_zone,
    );
    if (!this.element.hidden) say(this.text, t('zone.offer', { zone: this.zone.replaceAll('_', ' ') }));
  }
}
