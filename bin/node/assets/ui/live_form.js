// A form for values that another device can change too.
//
// Invariants:
// - A field shows the current value until the user edits it.
// - Only edited fields are saved.
// - The result appears in `result`, which belongs beside the controls.

import { h, say } from '../dom.js';
import { t } from '../words.js';
import { tellError } from '../view/dialogs.js';
import { Edits } from './edits.js';
import { openForm } from './forms.js';

/** @typedef {import('./edits.js').Field} Field */
/** @typedef {import('./edits.js').Values} Values */

/** @param {HTMLInputElement | HTMLSelectElement | HTMLTextAreaElement} control @returns {Field} */
export function textField(control) {
  // An assignment would interrupt the typing in a time input, even that of its own value.
  return { read: () => control.value, write: (value) => control.value === value || (control.value = String(value)) };
}

/** @param {HTMLInputElement} box @returns {Field} */
export function checkField(box) {
  return { read: () => box.checked, write: (value) => (box.checked = value === true) };
}

/**
 * A list that is typed as text, and saved as a whole.
 * @param {HTMLTextAreaElement} area
 * @param {RegExp} separator
 */
export function listField(area, separator) {
  const split = (/** @type {unknown} */ text) =>
    String(text)
      .split(separator)
      .map((item) => item.trim())
      .filter(Boolean);
  /** The items that the user began to edit. @type {string[]} */
  let shown = [];
  return {
    read: () => area.value,
    write: (/** @type {unknown} */ text) => (shown = split((area.value = String(text)))),
    /** Returns the typed items, with what another device has added or removed since. @param {string} current */
    mergeWith(current) {
      const [typed, now] = [split(area.value), split(current)];
      const kept = typed.filter((item) => now.includes(item) || !shown.includes(item));
      return [...kept, ...now.filter((item) => !shown.includes(item) && !typed.includes(item))];
    },
  };
}

/**
 * A list whose options depend on its value, because another client can set one that the page does not offer.
 * @param {HTMLSelectElement} select
 * @param {(value: string) => string[][]} options returns pairs of value and label
 * @returns {Field}
 */
export function choiceField(select, options) {
  return {
    read: () => select.value,
    write(current) {
      select.replaceChildren(...options(String(current)).map(([value, label]) => h('option', { value }, label)));
      select.value = String(current);
    },
  };
}

/**
 * The options for a number, in order.
 * @param {number[]} offered
 * @param {(value: number) => string} label
 */
export function numbers(offered, label) {
  return (/** @type {string} */ current) =>
    [...new Set([...offered, Number(current)])].sort((one, other) => one - other).map((it) => [String(it), label(it)]);
}

export class LiveForm {
  /**
   * @param {string} name the start of the result's test ids
   * @param {Record<string, Field>} fields
   * @param {(changes: Values) => Promise<unknown>} save resolves to false if the user has canceled
   */
  constructor(name, fields, save) {
    this.edits = new Edits(fields);
    this.save = save;
    this.error = h('p', { class: 'error', role: 'alert', 'data-testid': `${name}-error` });
    this.done = h('p', { class: 'done', role: 'status', 'data-testid': `${name}-done` });
    this.result = h('div', { class: 'form-result' }, this.error, this.done);
  }

  /** Shows the current values. @param {Values} values */
  draw(values) {
    this.edits.update(values);
  }

  /** Drops the edits and the result. */
  reset() {
    this.edits.revert();
    this.report(null, '');
  }

  /** The listeners of a form with a button. Its edits remain after a refusal. */
  get onSubmit() {
    return {
      onsubmit: (/** @type {Event} */ event) => (event.preventDefault(), this.submit(false)),
      oninput: () => say(this.done, ''),
    };
  }

  /** The listener for controls that save at once. Afterwards they show the current value, whatever the result. */
  get onChange() {
    return { onchange: () => this.submit(true) };
  }

  /** @param {boolean} isInstant */
  async submit(isInstant) {
    const changes = this.edits.begin();
    const isSaved = await this.run(async () => Object.keys(changes).length === 0 || this.save(changes));
    this.edits.end(changes, isSaved || isInstant);
  }

  /**
   * Shows the result of a request, and returns whether it has succeeded.
   * @param {() => Promise<unknown>} work resolves to false if the user has canceled
   */
  async run(work) {
    this.report(null, '');
    try {
      const isDone = (await work()) !== false;
      this.report(null, isDone ? t('channel.saved') : '');
      return isDone;
    } catch (error) {
      this.report(error, '');
      return false;
    }
  }

  /** @param {unknown} error @param {string} done */
  report(error, done) {
    tellError(this.error, error);
    say(this.done, done);
  }
}

/** A row with one switch or list, which saves at once. */
export class Setting extends LiveForm {
  /**
   * @param {HTMLInputElement | HTMLSelectElement} control
   * @param {{title: string, note?: string, field?: Field}} look `field` is for a list from `choiceField`
   * @param {(value: any) => Promise<unknown>} save resolves to false if the user has canceled
   */
  constructor(control, { title, note, field }, save) {
    const usual = control instanceof HTMLInputElement ? checkField(control) : textField(control);
    super(control.dataset.testid ?? '', { value: field ?? usual }, ({ value }) => save(value));
    this.note = h('small', { class: 'muted' }, note ?? '');
    this.element = h(
      'div',
      { class: 'panel setting', ...this.onChange },
      h('label', { class: 'choice' }, h('span', {}, h('b', {}, title), this.note), control),
      this.result,
    );
  }

  /** Shows the current value. @param {import('./edits.js').Value} value */
  show(value) {
    this.draw({ value });
  }
}

/**
 * Like `openForm`, for values that another device can change while the dialog is open.
 * @param {import('../app.js').App} app
 * @param {Parameters<typeof openForm>[0] & {content: HTMLElement[], fields: Record<string, Field>, current: () => Values}} form
 * @param {(changes: Values) => ReturnType<Parameters<typeof openForm>[2]>} save is also called without changes
 */
export function openLiveForm(app, form, save) {
  const edits = new Edits(form.fields);
  const draw = () => edits.update(form.current());
  draw();
  const dialog = openForm(form, form.content, () => {
    const changes = edits.begin();
    return save(changes).finally(() => edits.end(changes, false));
  });
  dialog.addEventListener('close', app.watch(draw));
  return dialog;
}
