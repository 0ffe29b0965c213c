// How much room files take, how large they may be, how long they stay, and which are the largest.

import { h, say, set, show } from '../dom.js';
import { messagePath } from '../route.js';
import { size, visible } from '../text.js';
import { t } from '../words.js';
import { HoldNote } from '../admin/legal_hold.js';
import { tellError } from './dialogs.js';
import { isMeant, times } from './keeping.js';
import { LiveForm, choiceField, numbers } from '../ui/live_form.js';
import { PendingNote } from '../undo/undo.js';

const MIB = 1 << 20;
const FILE_BYTES = [10, 25, 50, 100, 250, 500, 1024].map((many) => many * MIB);
const ALL_BYTES = [1, 5, 10, 20, 50, 100, 250, 500, 1024, 2048, 4096].map((many) => many * 1024 * MIB);

export class Room {
  /** @param {import('../app.js').App} app @param {() => void} onRetention */
  constructor(app, onRetention) {
    this.app = app;
    [this.each, this.all, this.keeping] = ['file-bytes', 'all-bytes', 'file-retention'].map((testid) => h('select', { 'data-testid': testid }));
    const limit = (name, select, key, offered) => new LiveForm(name, { [key]: choiceField(select, numbers(offered, size)) }, (change) => this.put({ [key]: Number(change[key]) }));
    this.forms = [
      limit('file-bytes', this.each, 'file_bytes', FILE_BYTES),
      limit('all-bytes', this.all, 'all_bytes', ALL_BYTES),
      new LiveForm('file-retention', { retention: choiceField(this.keeping, times) }, async (change) => (await isMeant(app, change.retention)) && this.put(change).then(onRetention)),
    ];
    this.shorter = new PendingNote(app, 'file_retention');
    this.used = h('small', { class: 'muted', 'data-testid': 'file-usage' });
    this.warning = h('p', { class: 'notice', 'data-testid': 'file-warning', hidden: true });
    this.space = h('p', { class: 'notice', 'data-testid': 'space-warning', hidden: true });
    this.hold = new HoldNote(app, t('hold.files'));
    this.largest = h('ul', { class: 'largest' });
    this.error = h('p', { class: 'error', role: 'alert' });
    const line = (key, select, form) => h('div', form.onChange, h('label', { class: 'choice' }, h('span', {}, t(key)), select), form.result);
    this.element = h(
      'div',
      { class: 'panel' },
      h('p', {}, h('b', {}, t('room.title'))),
      this.used,
      this.warning,
      this.hold.element,
      line('room.each', this.each, this.forms[0]),
      line('room.all', this.all, this.forms[1]),
      this.space,
      line('room.keeping', this.keeping, this.forms[2]),
      this.shorter.element,
      this.largest,
      this.error,
    );
  }

  async load() {
    tellError(this.error, null);
    await this.app.get('/v1/admin/files').then((files) => this.draw(files), (error) => tellError(this.error, error));
  }

  async put(change) {
    this.draw(await this.app.api.call('PATCH', '/v1/admin/files', change));
  }

  draw({ file_bytes, all_bytes, retention, files, bytes, percent, warning, node_lacking_space, largest }) {
    for (const form of this.forms) form.draw({ file_bytes: String(file_bytes), all_bytes: String(all_bytes), retention: String(retention ?? 'forever') });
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
