// Tells the user's edits of a form from the values that it only shows. It uses no DOM.

/** @typedef {string | boolean} Value */
/** @typedef {Record<string, Value>} Values */
/** @typedef {{read: () => Value, write: (value: Value) => unknown}} Field */

export class Edits {
  /** @param {Record<string, Field>} fields */
  constructor(fields) {
    this.fields = fields;
    /** The values as the cluster has them. @type {Values} */
    this.current = {};
    /** The edits that are being saved. @type {Values} */
    this.saving = {};
  }

  /** Takes new current values. An edited field keeps its edit. @param {Values} values */
  update(values) {
    for (const [key, field] of Object.entries(this.fields)) {
      const [old, value] = [this.current[key], values[key]];
      if (value === old) continue;
      // A user who restores the old value while a change is being saved has edited the field too.
      if (old === undefined || (field.read() === old && !(key in this.saving))) field.write(value);
      this.current[key] = value;
    }
  }

  /** Returns the edits to save. One that is on its way is not saved twice. */
  begin() {
    /** @type {Values} */
    const changes = {};
    for (const [key, current] of Object.entries(this.current)) {
      const value = this.fields[key].read();
      if (value !== (this.saving[key] ?? current)) changes[key] = this.saving[key] = value;
    }
    return changes;
  }

  /**
   * @param {Values} changes the result of `begin`
   * @param {boolean} isSettled whether their fields return to the current values, unless they were edited again
   */
  end(changes, isSettled) {
    for (const [key, value] of Object.entries(changes)) {
      if (this.saving[key] === value) delete this.saving[key];
      if (isSettled && this.fields[key].read() === value) this.fields[key].write(this.current[key]);
    }
  }

  revert() {
    for (const [key, value] of Object.entries(this.current)) this.fields[key].write(value);
  }
}
