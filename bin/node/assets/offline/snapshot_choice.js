// The switch that keeps recent messages on this device.

import { h, say, show } from '../dom.js';
import { Setting } from '../ui/live_form.js';
import { t } from '../words.js';

export class SnapshotChoice {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    const box = h('input', { type: 'checkbox', 'data-testid': 'keep-messages' });
    this.setting = new Setting(box, { title: t('snapshot.title') }, async (isOn) => {
      await app.snapshots.choose(isOn);
      this.update();
    });
    this.element = this.setting.element;
  }

  update() {
    const { snapshots, team } = this.app;
    show(this.element, !team.is_guest);
    this.setting.show(snapshots.isOn());
    say(this.setting.note, t(snapshots.policy?.allowed === false ? 'snapshot.forbidden' : 'snapshot.text'));
  }
}
