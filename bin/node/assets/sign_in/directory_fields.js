// The inputs for a name and password in the LDAP directory.

import { h } from '../dom.js';
import { t } from '../words.js';
import { field, input } from '../ui/forms.js';

export class DirectoryFields {
  /** @param {string} [name] the likely name */
  constructor(name = '') {
    this.name = input('username', { 'data-testid': 'ldap-name', autocomplete: 'username', maxlength: '256' });
    this.name.value = name;
    this.password = input('password', {
      'data-testid': 'ldap-password',
      type: 'password',
      autocomplete: 'current-password',
      maxlength: '1024',
    });
    this.element = h('div', {}, field(t('sign.name'), this.name), field(t('sign.password'), this.password));
  }

  get credentials() {
    return { name: this.name.value.trim(), password: this.password.value };
  }
}
