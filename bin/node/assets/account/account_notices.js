// Notices about the user's own account: resets by other people, and the address of a mailed invite. They are above
// every view, because a phone shows the sidebar only on Home.

import { h, reconcile, say, show } from '../dom.js';
import { hasLevel19 } from '../connection/levels.js';
import { t } from '../words.js';
import { setAddress } from '../email/email_view.js';
import { button } from '../ui/forms.js';
import { time } from '../view/invite.js';

/** @typedef {import('../sign_in/auth.js').Reset} Reset */

/** The preference that is set once the user has declined to enter an address. */
const DECLINED = 'hint:email-address';
/** Each browser remembers the last reset that it has shown, so that whoever has used the link cannot hide it. */
const SEEN = 'holdfast-reset-seen';

/** @param {HTMLElement} list @param {Reset[]} resets */
export function showResets(list, resets) {
  const text = (/** @type {Reset} */ reset) =>
    t(`reset.${reset.kind}`, { name: reset.by ?? '', time: time(reset.time) });
  reconcile(
    list,
    resets,
    (reset) => reset.time,
    () => h('p'),
    (line, reset) => say(line, text(reset)),
  );
}

export class AccountNotices {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** The session and the version of the account that were loaded. @type {{team?: object, version?: number}} */
    this.loaded = {};
    /** Those that this browser has not shown, newest first. @type {Reset[]} */
    this.unseen = [];
    this.lines = h('div', { class: 'reset-lines' });
    this.resets = h(
      'div',
      { class: 'account-notice warning', role: 'alert', 'data-testid': 'reset-notice', hidden: true },
      h('div', {}, this.lines, h('p', {}, t('reset.advice'))),
      button('reset-seen', t('reset.seen'), () => this.dismiss()),
    );
    const add = button('address-accept', t('email.add'), () => setAddress(app));
    add.className = 'primary';
    const decline = button('address-decline', t('notice.no'), () => app.kept.set(DECLINED, '1'));
    this.address = h(
      'div',
      { class: 'account-notice', 'data-testid': 'address-offer', hidden: true },
      h('p', {}, t('email.offer')),
      add,
      decline,
    );
    this.hasAskedForAddress = false;
  }

  update() {
    const { app } = this;
    const { email, kept, team } = app;
    if (this.loaded.team !== team) [this.loaded, this.unseen, this.hasAskedForAddress] = [{ team }, [], false];
    const isReady = app.screen === 'main' && hasLevel19(app);
    if (isReady && this.loaded.version !== team.own_version) this.load();
    showResets(this.lines, this.unseen);
    show(this.resets, this.unseen.length > 0);

    const mayOffer = isReady && email.isAvailable && kept.is_there && !kept.items.has(DECLINED);
    if (mayOffer && !this.hasAskedForAddress) {
      this.hasAskedForAddress = true;
      email.load(true);
    }
    const { invited, unconfirmed, directory_email } = email.status ?? {};
    show(this.address, mayOffer && invited === true && !unconfirmed && !directory_email);
  }

  async load() {
    const { app } = this;
    const loaded = (this.loaded = { team: app.team, version: app.team.own_version });
    // After a failure, the account settings and the next visit still show them.
    const { resets = [] } = await app.get('/v1/me/security').catch(() => ({}));
    if (loaded !== this.loaded || resets.length === 0) return;
    const seen = storage()?.getItem(SEEN);
    const at = resets.findIndex((/** @type {Reset} */ reset) => reset.time === seen);
    this.unseen = at < 0 ? resets : resets.slice(0, at);
    app.tell();
  }

  dismiss() {
    const [newest] = this.unseen;
    this.unseen = [];
    this.app.tell();
    storage()?.setItem(SEEN, newest.time);
  }
}

/** A browser may refuse all storage. */
function storage() {
  try {
    return localStorage;
  } catch {
    return null;
  }
}
