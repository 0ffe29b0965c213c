// Chooses the one tab that sends the outbox. This only saves requests: request ids make a second sender harmless. The
// tab in use can therefore take the lock at once, even from one that the browser has frozen.

export class SenderLock {
  /** @param {() => void} onAcquired */
  constructor(onAcquired) {
    this.onAcquired = onAcquired;
    this.isHeld = false;
    /** Ends the current request or hold. @type {AbortController | null} */
    this.claim = null;
  }

  /**
   * @param {string} owner
   * @param {boolean} steal false to wait for the current holder
   */
  request(owner, steal) {
    if (this.isHeld || (this.claim && !steal)) return;
    this.release();
    const { signal } = (this.claim = new AbortController());
    this.isHeld = steal || !navigator.locks;
    const hold = async () => {
      if (signal.aborted) return;
      this.isHeld = true;
      this.onAcquired();
      await new Promise((resolve) => signal.addEventListener('abort', resolve));
    };
    navigator.locks?.request(`holdfast-outbox-${owner}`, steal ? { steal } : { signal }, hold).catch((error) => {
      if (signal.aborted) return;
      // Any other error means that the browser forbids locks.
      if (error.code !== DOMException.ABORT_ERR) return void hold();
      this.release();
      this.request(owner, false);
    });
  }

  release() {
    this.claim?.abort();
    this.claim = null;
    this.isHeld = false;
  }
}
