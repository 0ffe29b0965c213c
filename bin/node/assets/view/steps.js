// Reading by the keyboard: arrows go from message to message, letters do something with the one that is reached.

const KEYS = new Map([['r', 'reply'], ['+', 'pick'], ['e', 'edit'], ['l', 'link'], ['t', 'thread'], ['u', 'unread'], ['p', 'profile'], ['Delete', 'remove']]);

export class Steps {
  /**
   * @param {any} scroller
   * @param {any} list
   * @param {Record<string, (message: any, is_mine: boolean) => void>} on `leave`: back to where one writes
   */
  constructor(scroller, list, on) {
    this.scroller = scroller;
    this.list = list;
    this.on = on;
    /** After a click, letters are text for the message box and not shortcuts. */
    this.is_clicked = false;
    scroller.addEventListener('pointerdown', () => (this.is_clicked = true));
    scroller.addEventListener('keydown', (event) => this.key(event));
  }

  /** Goes to the last message in sight. @returns {boolean} whether there is one */
  enter() {
    this.is_clicked = false;
    const bottom = Math.min(this.scroller.getBoundingClientRect().bottom, innerHeight);
    const lines = [...this.list.querySelectorAll('.message')];
    const seen = lines.reverse().find((one) => one.getBoundingClientRect().top < bottom - 20);
    seen?.focus({ preventScroll: true });
    return seen !== undefined;
  }

  key(event) {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const line = event.target.closest('.message');
    if (event.key === 'Escape' && !event.shiftKey) {
      event.preventDefault();
      this.on.leave(null, false);
      return;
    }
    if (/^(Tab|Arrow)/.test(event.key)) this.is_clicked = false;
    if (this.is_clicked) {
      // The browser types the character into the element that has the focus by then.
      if (/^(\S|Dead|Process)$/u.test(event.key)) this.on.leave(null, false);
      return;
    }
    // Code scrolls by itself, and buttons are pressed.
    if (event.target !== line && event.target !== this.scroller) return;
    const by = { ArrowDown: 'nextElementSibling', ArrowUp: 'previousElementSibling' }[event.key];
    if (by) {
      event.preventDefault();
      if (line) this.step(line, by);
      else this.enter();
      return;
    }
    const act = KEYS.get(event.key.length === 1 ? event.key.toLowerCase() : event.key);
    const { message, is_mine } = line?.row ?? {};
    if (!act || !message || message.deleted || (act === 'edit' && !is_mine)) return;
    event.preventDefault();
    this.on[act](message, is_mine);
  }

  step(line, by) {
    let next = line[by];
    while (next && !next.classList.contains('message')) next = next[by];
    if (next) next.focus();
    else if (by === 'nextElementSibling') this.on.leave(null, false);
  }
}
