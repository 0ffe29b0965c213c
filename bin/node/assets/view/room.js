// How much room files take, how large they may be, how long they stay, and which are the largest.

import { h, say, set, show } from '../dom.js';
import { messagePath } from '../route.js';
import { size, visible } from '../text.js';
import { t } from '../words.js';
import { HoldNote } from '../admin/legal_hold.js';
import { tellError } from './dialogs.js';
import { isMeant, times } from './keeping.js';

const MIB = 1 << 20;
const FILE_BYTES = [10, 25, 50, 100, 250, 500, 1024].map((many) => many * MIB);
const ALL_BYTES = [1, 5, 10, 20, 50, 100, 250, 500, 1024, 2048, 4096].map((many) => many * 1024 * MIB);

export class Room {
  /** @param {import('../app.js').App} app @param {() => void} onRetention */
  constructor(app, onRetention) {
    this.app = app;
    const choice = (testid, key) => h('select', { 'data-testid': testid, onchange: ({ target }) => this.take({ [key]: Number(target.value) }) });
    this.each = choice('file-bytes', 'file_bytes');
    this.all = choice('all-bytes', 'all_bytes');
    this.keeping = h('select', { 'data-testid': 'file-retention', onchange: ({ target }) => this.keep(target.value).then(onRetention) });
    this.used = h('small', { class: 'muted', 'data-testid': 'file-usage' });
    this.warning = h('p', { class: 'notice', 'data-testid': 'file-warning', hidden: true });
    this.space = h('p', { class: 'notice', 'data-testid': 'space-warning', hidden: true });
    this.hold = new HoldNote(app, t('hold.files'));
    this.largest = h('ul', { class: 'largest' });
    this.error = h('p', { class: 'error', role: 'alert' });
    const line = (key, select) => h('label', { class: 'choice' }, h('span', {}, t(key)), select);
    this.element = h(
      'div',
      { class: 'panel' },
      h('p', {}, h('b', {}, t('room.title'))),
      this.used,
      this.warning,
      this.hold.element,
      line('room.each', this.each),
      line('room.all', this.all),
      this.space,
      line('room.keeping', this.keeping),
      this.largest,
      this.error,
    );
  }

  async load() {
    await this.take(null);
  }

  async keep(retention) {
    await this.take((await isMeant(this.app, retention)) ? { retention } : null);
  }

  /** Changes what holds, or looks what does. @param {object | null} change */
  async take(change) {
    const ask = () => this.app.api.call(change ? 'PATCH' : 'GET', '/v1/admin/files', change ?? undefined);
    tellError(this.error, null);
    try {
      this.draw(await ask());
    } catch (error) {
      tellError(this.error, error);
      // What could not be changed is shown as it is.
      if (change) await this.app.get('/v1/admin/files').then((files) => this.draw(files), () => {});
    }
  }

  draw({ file_bytes, all_bytes, retention, files, bytes, percent, warning, node_lacking_space, largest }) {
    const fill = (select, known, now) => {
      const choices = [...new Set([...known, now])].sort((one, other) => one - other);
      select.replaceChildren(...choices.map((many) => h('option', { value: many, selected: many === now }, size(many))));
    };
    fill(this.each, FILE_BYTES, file_bytes);
    fill(this.all, ALL_BYTES, all_bytes);
    this.keeping.replaceChildren(...times(retention));
    for (const select of [this.each, this.all, this.keeping]) set(select, 'disabled', !['owner', 'admin'].includes(this.app.team.role ?? ''));
    say(this.used, t('room.used', { n: files, used: size(bytes), all: size(all_bytes) }));
    say(this.warning, warning ? t(this.app.team.legal_hold ? 'hold.files_full' : 'room.warning', { n: percent ?? Math.floor((100 * bytes) / all_bytes) }) : '');
    show(this.warning, Boolean(warning));
    say(this.space, node_lacking_space ? t('room.space', { id: node_lacking_space, all: size(all_bytes) }) : '');
    show(this.space, Boolean(node_lacking_space));
    this.largest.replaceChildren(...(warning ? largest : []).map((file) => this.large(file)));
  }

  /** What somebody else sent elsewhere is told without its name. */
  large({ name, bytes, user, message }) {
    const what = visible(name ?? t('room.other'));
    const by = h('small', { class: 'muted' }, `${size(bytes)} \u00b7 ${visible(this.app.people.called(user))}`);
    return h('li', {}, message ? h('a', { href: messagePath(message) }, what) : h('span', {}, what), by);
  }
}
