// Reports a new day, so that texts such as "Today" can change.

/** Timers stand still while a device sleeps, and the clock can be set, so the date is checked this often. */
const CHECK_MS = 30_000;

/** @param {() => void} onNewDay */
export function watchDate(onNewDay) {
  let day = new Date().toDateString();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;
  const check = () => {
    const [before, now] = [day, new Date()];
    day = now.toDateString();
    clearTimeout(timer);
    timer = setTimeout(check, Math.min(CHECK_MS, new Date(now).setHours(24, 0, 0, 0) - now.getTime()));
    if (day !== before) onNewDay();
  };
  document.addEventListener('visibilitychange', check);
  check();
}
