// What goes out with the next message: chosen, pasted, or dropped on the conversation.

import { h, icon, iconButton, reconcile, say, set, show } from '../dom.js';
import { FILES_MAX } from '../files.js';
import { size, visible } from '../text.js';
import { reason, t } from '../words.js';
import { fileName } from '../attachments/file_name.js';

export class Tray {
  /** @param {import('../app.js').App} app @param {() => void} onChange */
  constructor(app, onChange) {
    this.app = app;
    this.draft = '';
    this.input = h('input', { type: 'file', multiple: true, hidden: true, 'data-testid': 'attach-input', onchange: () => this.chosen() });
    this.button = iconButton('clip', t('file.attach'), { class: 'icon-button attach', 'data-testid': 'attach', onclick: () => this.input.click() });
    this.list = h('ul', { class: 'tray', 'aria-label': t('file.tray'), hidden: true });
    this.element = h('div', {}, this.input, this.list);
    app.watch(() => {
      this.update();
      onChange();
    });
  }

  /** @param {string} draft */
  use(draft) {
    this.draft = draft;
    this.update();
  }

  get uploads() {
    return this.app.files.of(this.draft);
  }

  chosen() {
    this.add(this.input.files);
    // Reset the input, so that a file can be chosen twice in a row.
    this.input.value = '';
  }

  /** @param {Iterable<File>} files */
  add(files) {
    if (this.element.hidden) return this.app.toast(t('write.editing.files'));
    if (!this.app.files.add(this.draft, files)) this.app.toast(t('file.many', { n: FILES_MAX }));
  }

  /** What is pasted beside text is only a picture of it. @returns {boolean} whether there were files */
  paste(event) {
    const { files, types } = event.clipboardData;
    if (files.length === 0 || types.includes('text/plain')) return false;
    event.preventDefault();
    this.add(files);
    return true;
  }

  /** Takes what is dropped there. @param {any} place */
  catch(place) {
    const isOver = (event) => event.dataTransfer?.types.some((kind) => /^files$/i.test(kind)) && this.draft !== '';
    const mark = (is_over) => place.classList.toggle('dropping', is_over);
    place.addEventListener('dragover', (event) => {
      if (!isOver(event)) return;
      event.preventDefault();
      mark(true);
    });
    place.addEventListener('dragleave', (event) => place.contains(event.relatedTarget) || mark(false));
    place.addEventListener('drop', (event) => {
      mark(false);
      if (!isOver(event)) return;
      event.preventDefault();
      this.addDropped(event.dataTransfer);
    });
  }

  /** A dropped folder looks like a file until it is read, so it is left out here. @param {DataTransfer} transfer */
  addDropped(transfer) {
    const items = [...transfer.items].filter(({ kind }) => kind === 'file');
    const files = items.filter((item) => !item.webkitGetAsEntry()?.isDirectory);
    if (files.length < items.length) this.app.toast(t('file.folder'));
    this.add(files.map((item) => item.getAsFile()).filter(Boolean));
  }

  update() {
    const { uploads } = this;
    show(this.list, uploads.length > 0);
    reconcile(this.list, uploads, ({ key }) => String(key), (upload) => this.make(upload), fill);
  }

  make(upload) {
    const { files } = this.app;
    const name = visible(upload.name);
    return h(
      'li',
      { 'data-testid': 'upload' },
      h('span', { class: 'tray-sign' }, icon('file')),
      h('span', { class: 'tray-text' }, fileName(upload.name), h('small', { class: 'muted', role: 'status' })),
      h('progress', { max: String(Math.max(1, upload.bytes)), 'aria-label': name }),
      h('button', { type: 'button', class: 'link', 'data-testid': 'upload-again', onclick: () => files.bring(upload) }, t('message.again')),
      iconButton('close', t('file.drop', { name }), { 'data-testid': 'upload-drop', onclick: () => files.drop(upload) }),
    );
  }
}

/** @param {any} element @param {import('../files.js').Upload} upload */
function fill(element, upload) {
  const { state, sent, bytes, error, preview } = upload;
  const [sign, text, bar, again] = element.children;
  set(element, 'data-state', state);
  if (preview && !sign.querySelector('img')) sign.replaceChildren(h('img', { src: preview, alt: '' }));
  say(text.lastChild, state === 'failed' ? reason(error) : state === 'done' ? size(bytes) : t('file.going', { n: Math.floor((100 * sent) / Math.max(1, bytes)), size: size(bytes) }));
  bar.value = sent;
  show(bar, state === 'going');
  // A file that is too large or invalid stays so.
  show(again, state === 'failed' && !['file_too_large', 'file_invalid'].includes(error.code));
}
