// Push notifications in the account settings: this device's state, and the account's devices.

import { h, say, show } from '../dom.js';
import { needsHomeScreen } from './push.js';
import { t } from '../words.js';
import { tellError } from '../view/dialogs.js';
import { button, showRows } from '../ui/forms.js';
import { time } from '../view/invite.js';

/** @typedef {import('./push.js').Device} Device */

export class PushPanel {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** @type {{team: import('./push.js').TeamPush, devices: Device[]} | null} */
    this.loaded = null;
    /** The value of `push.changes` at the last load, or null while the panel is closed. @type {number | null} */
    this.changes = null;
    /** Counts loads. Only the latest is shown. */
    this.version = 0;
    this.isBusy = false;
    this.summary = h('p', { class: 'muted', role: 'status', 'data-testid': 'push-state' });
    const steps = [t('push.install.share'), t('push.install.add'), t('push.install.open')];
    this.steps = h(
      'ol',
      { class: 'push-steps', 'data-testid': 'push-steps' },
      ...steps.map((step) => h('li', {}, step)),
    );
    this.toggle = button('push-toggle', '', () => this.run(() => this.turnOnOrOff()));
    this.list = h('ul', { class: 'integration-rows' });
    this.devices = h('div', { class: 'push-devices' }, h('h3', {}, t('push.devices')), this.list);
    this.error = h('p', { class: 'error', role: 'alert', 'data-testid': 'push-error' });
    this.done = h('p', { class: 'done', role: 'status', 'data-testid': 'push-done' });
    const parts = [this.summary, this.steps, this.toggle, this.devices, this.error, this.done];
    this.element = h(
      'div',
      { class: 'panel push-panel', 'data-testid': 'push' },
      h('h2', {}, t('push.title')),
      ...parts,
    );
  }

  /** Clears the panel, so that the next update reloads it. */
  forget() {
    if (this.changes === null) return;
    this.changes = null;
    this.loaded = null;
    this.version += 1;
    this.report(null);
    this.render();
  }

  update() {
    show(this.element, this.app.has_session);
    if (!this.app.has_session) return;
    if (this.changes !== this.app.push.changes) this.load();
    this.render();
  }

  async load() {
    const { app } = this;
    this.changes = app.push.changes;
    const version = (this.version += 1);
    try {
      const [team, { items }] = await Promise.all([app.get('/v1/push'), app.get('/v1/me/push')]);
      if (version !== this.version) return;
      // Only the first list is compared, because the comparison may cause another load.
      if (!this.loaded) app.push.compareWith(items);
      this.loaded = { team, devices: items };
      this.render();
    } catch (error) {
      if (version === this.version) this.report(error);
    }
  }

  /** @returns {'loading' | 'disabled' | 'install' | 'unsupported' | 'blocked' | 'on' | 'off'} */
  state() {
    const { push, notices } = this.app;
    if (!this.loaded) return 'loading';
    if (!this.loaded.team.enabled) return 'disabled';
    if (needsHomeScreen()) return 'install';
    if (!push.isSupported) return 'unsupported';
    if (notices.permission === 'denied') return 'blocked';
    const { deviceId } = push;
    return notices.is_on && this.loaded.devices.some(({ id }) => id === deviceId) ? 'on' : 'off';
  }

  /** @param {string} state */
  describe(state) {
    if (state === 'loading') return t('loading');
    if (state === 'disabled' && this.app.store.me?.role === 'owner') return t('push.state.disabled.owner');
    const text = t(`push.state.${state}`);
    return state === 'on' && !this.loaded?.team.text ? `${text} ${t('push.textless')}` : text;
  }

  render() {
    const state = this.state();
    const devices = this.loaded?.devices ?? [];
    this.element.dataset.state = state;
    say(this.summary, this.describe(state));
    show(this.steps, state === 'install');
    show(this.toggle, state === 'on' || state === 'off');
    say(this.toggle, this.isBusy ? t('moment') : t(state === 'on' ? 'push.off' : 'push.on'));
    show(this.devices, devices.length > 0);
    showRows(
      this.list,
      'push-device',
      devices.map((device) => this.row(device)),
    );
  }

  /**
   * @param {Device} device
   * @returns {import('../ui/forms.js').Row}
   */
  row({ id, device, service, created, current }) {
    const { push } = this.app;
    return {
      id,
      title: device ?? t('push.device.unknown'),
      details: [current && t('push.device.this'), service, t('push.device.added', { time: time(created) })],
      actions: () => [
        button('push-test', t('push.test'), () => this.run(() => push.sendTest(id), t('push.test.sent'))),
        button('push-remove', t('push.remove'), () => this.run(() => push.remove(id))),
      ],
    };
  }

  async turnOnOrOff() {
    const { push, notices } = this.app;
    const { deviceId } = push;
    if (this.state() === 'on' && deviceId) await push.remove(deviceId);
    else if (await notices.requestPermission()) await push.turnOn();
  }

  /**
   * Runs one action at a time, and reports its outcome. Buttons stay enabled, so that they keep the focus.
   * @param {() => Promise<void>} action starts within the click, as browsers require for a permission request
   * @param {string} [success]
   */
  async run(action, success) {
    if (this.isBusy) return;
    this.isBusy = true;
    this.report(null);
    this.render();
    try {
      await action();
      this.report(null, success);
    } catch (error) {
      this.report(error);
    }
    this.isBusy = false;
    // A failed test may have removed the device.
    if (this.changes !== null) await this.load();
  }

  /** @param {unknown} error */
  report(error, success = '') {
    tellError(this.error, error);
    say(this.done, success);
  }
}
