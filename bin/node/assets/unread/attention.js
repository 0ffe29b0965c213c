// Whether the user is looking. Read markers, notifications and presence all ask here, so that they never disagree.

/** Without input for this long, the user is away. */
export const IDLE_MS = 10 * 60_000;
const IDLE_CHECK_MS = 15_000;
const INPUT_EVENTS = ['keydown', 'pointerdown', 'pointermove', 'wheel', 'focus'];
/** The elements that hide whatever lies under them. Menus and toasts are too small for that. */
const PANES = 'dialog, .conversation, .side-panel';

export class Attention {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.inputAt = Date.now();
  }

  /** Has the views look again whenever the answer may have changed. */
  start() {
    const { app } = this;
    for (const type of INPUT_EVENTS) addEventListener(type, () => this.onInput(), { passive: true });
    for (const type of ['focus', 'blur']) addEventListener(type, () => app.tell());
    for (const type of ['visibilitychange', 'close']) document.addEventListener(type, () => app.tell(), true);
    setInterval(() => app.presence.setIdle(this.isIdle), IDLE_CHECK_MS);
  }

  onInput() {
    if (this.isIdle) this.app.tell();
    this.inputAt = Date.now();
    this.app.presence.setIdle(false);
  }

  get isIdle() {
    return Date.now() - this.inputAt >= IDLE_MS;
  }

  /** Whether the window is visible, has the focus, and has had input recently. */
  get isPresent() {
    return !document.hidden && document.hasFocus() && !this.isIdle;
  }

  /**
   * Whether the user is present, and no thread, panel or dialog covers this list.
   * @param {HTMLElement} list
   */
  isAttended(list) {
    if (!this.isPresent) return false;
    const { x, y, width, height } = list.getBoundingClientRect();
    return (
      height > 0 &&
      document
        .elementsFromPoint(x + width / 2, y + height / 2)
        .find((it) => it.matches(PANES))
        ?.contains(list) === true
    );
  }
}
