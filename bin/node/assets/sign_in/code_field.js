// The input for a code from an authenticator app.

import { h, say, set } from '../dom.js';
import { t } from '../words.js';
import { field, input } from '../ui/forms.js';

export class CodeField {
  /** @param {{allowsRecovery: boolean}} options */
  constructor({ allowsRecovery }) {
    this.isRecovery = false;
    this.input = input('code', { class: 'one-time-code', 'data-testid': 'code', autocomplete: 'one-time-code' });
    this.field = field('', this.input);
    const toggle = () => {
      this.reset(!this.isRecovery);
      // A phone changes its keyboard only when the focus returns.
      this.input.focus();
    };
    this.toggle = h('button', {
      type: 'button',
      class: 'link alternative',
      'data-testid': 'code-kind',
      onclick: toggle,
    });
    this.element = h('div', {}, this.field, allowsRecovery && this.toggle);
    this.reset();
  }

  get value() {
    return this.input.value.trim();
  }

  /** The node accepts either kind of code. The kind only selects the label and a phone's keyboard. */
  reset(isRecovery = false) {
    this.isRecovery = isRecovery;
    this.input.value = '';
    set(this.input, 'inputmode', isRecovery ? 'text' : 'numeric');
    say(this.field.firstElementChild, t(isRecovery ? 'totp.recovery_code' : 'totp.code'));
    say(this.toggle, t(isRecovery ? 'totp.use_app' : 'totp.use_recovery'));
  }

  /** Selects a code that was refused, so that typing replaces it. */
  select() {
    this.input.focus();
    this.input.select();
  }
}
