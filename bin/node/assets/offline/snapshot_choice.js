// The switch that keeps recent messages on this device.

import { h, say, show } from '../dom.js';
import { t } from '../words.js';

export class SnapshotChoice {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    const onchange = () => app.snapshots.choose(this.box.checked).catch((error) => app.toast(error));
    /** @type {HTMLInputElement} */
    this.box = h('input', { type: 'checkbox', 'data-testid': 'keep-messages', onchange });
    this.note = h('small', { class: 'muted' });
    this.element = h(
      'label',
      { class: 'panel choice' },
      h('span', {}, h('b', {}, t('snapshot.title')), this.note),
      this.box,
    );
  }

  update() {
    const { snapshots, team } = this.app;
    show(this.element, !team.is_guest);
    this.box.checked = snapshots.isOn();
    say(this.note, t(snapshots.policy?.allowed === false ? 'snapshot.forbidden' : 'snapshot.text'));
  }
}
