// Tells the nodes when the clocks of this time zone change next, so that a device's quiet hours follow the change although
// it is not opened. There is one preference for each UTC offset, which the push worker reads.

const MINUTE_MS = 60_000;
const WEEK_MINUTES = 7 * 24 * 60;
const WEEKS_MAX = 53;

/** The browser's offset, in minutes east of UTC. */
export function utcOffset() {
  return 0 - new Date().getTimezoneOffset();
}

/**
 * Returns the preference for the current offset. Its value is empty if that does not change within a year.
 * @param {number} now in milliseconds
 */
export function nextClockChange(now) {
  const offsetAt = (/** @type {number} */ minute) => 0 - new Date(minute * MINUTE_MS).getTimezoneOffset();
  let before = Math.floor(now / MINUTE_MS);
  const offset = offsetAt(before);
  const key = `clock-change:${offset}`;
  let after = Array.from({ length: WEEKS_MAX }, (_, week) => before + (week + 1) * WEEK_MINUTES).find(
    (minute) => offsetAt(minute) !== offset,
  );
  if (after === undefined) return { key, value: '' };
  while (after - before > 1) {
    /** @type {number} */
    const middle = Math.floor((before + after) / 2);
    if (offsetAt(middle) === offset) before = middle;
    else after = middle;
  }
  return { key, value: `${after * 60} ${offsetAt(after)}` };
}
