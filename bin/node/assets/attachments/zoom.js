// Zooming and panning an image within a frame: by wheel, drag, pinch, and double click or double tap.

/** The largest scale, relative to the image's own pixels. */
const SCALE_MAX = 8;
/** A wheel movement of this many pixels doubles the scale. Browsers report a touchpad pinch in much smaller steps. */
const WHEEL_PX = 300;
const TOUCHPAD_PINCH_PX = 70;
const WHEEL_LINE_PX = 30;
const DOUBLE_TAP_MS = 400;
/** A pointer that moves further is dragging, not tapping. */
const TAP_PX = 16;
const SWIPE_PX = 60;

/** @typedef {{x: number, y: number}} Point relative to the center of the frame */

export class Zoom {
  /**
   * @param {HTMLElement} frame
   * @param {{change: () => void, swipe: (step: number) => void}} handlers
   */
  constructor(frame, handlers) {
    this.frame = frame;
    this.handlers = handlers;
    /** @type {HTMLImageElement | null} */
    this.image = null;
    this.size = { width: 1, height: 1 };
    /** Relative to the size at which the whole image fits. */
    this.factor = 1;
    /** The image's center. @type {Point} */
    this.offset = { x: 0, y: 0 };
    /** The pointers that are down. @type {Map<number, Point>} */
    this.pointers = new Map();
    /** Where the gesture began, or null once it has used two pointers. @type {Point | null} */
    this.start = null;
    this.lastTapMs = -Infinity;
    frame.addEventListener('wheel', (event) => this.onWheel(event), { passive: false });
    frame.addEventListener('pointerdown', (event) => this.onDown(event));
    frame.addEventListener('pointermove', (event) => this.onMove(event));
    frame.addEventListener('pointerup', (event) => this.onUp(event));
    frame.addEventListener('pointercancel', (event) => this.pointers.delete(event.pointerId));
    new ResizeObserver(() => this.apply()).observe(frame);
  }

  /**
   * Shows an image, or none. The zoom is kept, so that a thumbnail can be replaced by its original.
   * @param {HTMLImageElement | null} image
   * @param {{width: number, height: number}} [size]
   */
  show(image, size = this.size) {
    Object.assign(this, { image, size });
    this.frame.replaceChildren(...(image ? [image] : []));
    this.apply();
  }

  /** The scale at which the whole image fits. A small image is not enlarged. */
  get fitScale() {
    return Math.min(1, this.frame.clientWidth / this.size.width, this.frame.clientHeight / this.size.height);
  }

  get scale() {
    return this.fitScale * this.factor;
  }

  get isZoomed() {
    return this.factor > 1;
  }

  reset() {
    this.factor = 1;
    this.apply();
  }

  /**
   * @param {number} ratio
   * @param {Point} [center] the point that stays in place
   */
  zoomBy(ratio, center = { x: 0, y: 0 }) {
    if (!this.image) return;
    const wanted = Math.min(this.factor * ratio, SCALE_MAX / this.fitScale);
    // Zooming in and out again must end at exactly 1, despite rounding.
    const factor = wanted < 1.001 ? 1 : wanted;
    const change = factor / this.factor;
    this.offset = {
      x: center.x + (this.offset.x - center.x) * change,
      y: center.y + (this.offset.y - center.y) * change,
    };
    this.factor = factor;
    this.apply();
  }

  /** @param {number} x @param {number} y */
  panBy(x, y) {
    this.offset = { x: this.offset.x + x, y: this.offset.y + y };
    this.apply();
  }

  /** Draws the image. It can be panned only as far as its edges. */
  apply() {
    const [width, height] = [this.size.width * this.scale, this.size.height * this.scale];
    const clamp = (/** @type {number} */ value, /** @type {number} */ overflow) =>
      Math.sign(value) * Math.min(Math.abs(value), Math.max(0, overflow / 2));
    this.offset = {
      x: clamp(this.offset.x, width - this.frame.clientWidth),
      y: clamp(this.offset.y, height - this.frame.clientHeight),
    };
    const translate = `${this.offset.x - width / 2}px ${this.offset.y - height / 2}px`;
    if (this.image) Object.assign(this.image.style, { width: `${width}px`, height: `${height}px`, translate });
    this.frame.classList.toggle('zoomed', this.isZoomed);
    this.handlers.change();
  }

  /** @param {MouseEvent} event @returns {Point} */
  pointOf({ clientX, clientY }) {
    const { left, top, width, height } = this.frame.getBoundingClientRect();
    return { x: clientX - left - width / 2, y: clientY - top - height / 2 };
  }

  /** @param {WheelEvent} event */
  onWheel(event) {
    event.preventDefault();
    const pixels = event.deltaY * (event.deltaMode === WheelEvent.DOM_DELTA_PIXEL ? 1 : WHEEL_LINE_PX);
    this.zoomBy(2 ** (-pixels / (event.ctrlKey ? TOUCHPAD_PINCH_PX : WHEEL_PX)), this.pointOf(event));
  }

  /** @param {PointerEvent} event */
  onDown(event) {
    if (event.button !== 0) return;
    this.frame.setPointerCapture(event.pointerId);
    this.pointers.set(event.pointerId, this.pointOf(event));
    this.start = this.pointers.size === 1 ? this.pointOf(event) : null;
  }

  /** @param {PointerEvent} event */
  onMove(event) {
    const from = this.pointers.get(event.pointerId);
    if (!from) return;
    const to = this.pointOf(event);
    const other = [...this.pointers.values()].find((point) => point !== from);
    this.pointers.set(event.pointerId, to);
    if (other) this.zoomBy(distance(to, other) / Math.max(1, distance(from, other)), other);
    else this.panBy(to.x - from.x, to.y - from.y);
  }

  /** @param {PointerEvent} event */
  onUp(event) {
    if (!this.pointers.delete(event.pointerId) || !this.start) return;
    const end = this.pointOf(event);
    const across = end.x - this.start.x;
    if (distance(end, this.start) > TAP_PX) {
      if (!this.isZoomed && event.pointerType === 'touch' && Math.abs(across) > SWIPE_PX)
        this.handlers.swipe(-Math.sign(across));
    } else if (event.timeStamp - this.lastTapMs > DOUBLE_TAP_MS) {
      this.lastTapMs = event.timeStamp;
    } else {
      this.lastTapMs = -Infinity;
      if (this.isZoomed) this.reset();
      else this.zoomBy(Math.max(2, 1 / this.fitScale), end);
    }
  }
}

/** @param {Point} one @param {Point} other */
function distance(one, other) {
  return Math.hypot(one.x - other.x, one.y - other.y);
}
