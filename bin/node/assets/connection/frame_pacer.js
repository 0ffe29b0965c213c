// Limits how often frames from the socket redraw the page. A few frames are drawn at once, and a burst in batches.
//
// It uses a timer, because a hidden tab gets no animation frames and must still update its title.

/** The frames of a burst that are drawn at once. Sending one message causes about this many. */
export const IMMEDIATE_MAX = 4;
export const BATCH_MS = 80;

export class FramePacer {
  /** @param {() => void} draw */
  constructor(draw) {
    this.draw = draw;
    this.count = 0;
    this.isWaiting = false;
    this.isInBurst = false;
    /** Until this time, a frame belongs to the burst whose last batch was just drawn. */
    this.burstUntil = 0;
  }

  frame() {
    if (!this.isWaiting) {
      this.isWaiting = true;
      this.count = 0;
      this.isInBurst = performance.now() <= this.burstUntil;
      setTimeout(() => this.endBatch(), BATCH_MS);
    }
    this.count += 1;
    if (!this.isInBurst && this.count <= IMMEDIATE_MAX) this.draw();
  }

  endBatch() {
    this.isWaiting = false;
    // A small batch ends the burst. Otherwise a lively conversation would be late from then on.
    if (this.count > IMMEDIATE_MAX) this.burstUntil = performance.now() + BATCH_MS;
    if (this.count > IMMEDIATE_MAX || this.isInBurst) this.draw();
  }
}
