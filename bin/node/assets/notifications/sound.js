// The ringtone, and the optional tone for a notification. Each browser has its own setting for that, because it depends on
// where the device is.

const SOUND_KEY = 'holdfast-sound';
/** A burst of messages gets one tone. */
const GAP_MS = 3_000;
const NOTES_HZ = [660, 880];
const NOTE_S = 0.12;
const RINGTONE_HZ = [880, 660, 880, 660, 880, 1_100];
const RINGTONE_INTERVAL_MS = 2_500;

/** @type {AudioContext | undefined} */
let audio;
let playedAt = -Infinity;
let hasPlayed = false;

export function isSoundOn() {
  try {
    return localStorage.getItem(SOUND_KEY) !== null;
  } catch {
    return false;
  }
}

/** @param {boolean} isOn */
export function setSound(isOn) {
  try {
    if (isOn) localStorage.setItem(SOUND_KEY, 'on');
    else localStorage.removeItem(SOUND_KEY);
  } catch {
    // Without storage, the sound stays off.
  }
}

/** Before the first gesture, a browser would hold a sound back and play it much later. */
function mayPlay() {
  return globalThis.navigator?.userActivation?.hasBeenActive !== false && globalThis.AudioContext !== undefined;
}

/** WebKit starts an audio context only during a gesture. One that has run can be resumed at any time. */
export function prepareSound() {
  const done = new AbortController();
  const start = async () => {
    if (audio?.state === 'running' || globalThis.AudioContext === undefined) return done.abort();
    const context = (audio ??= new AudioContext());
    await context.resume();
    done.abort();
    // A running context keeps the device's audio on.
    if (!hasPlayed) await context.suspend();
  };
  for (const type of ['click', 'keydown'])
    addEventListener(type, () => start().catch(() => {}), { capture: true, signal: done.signal });
}

export function playTone() {
  if (!isSoundOn() || !mayPlay() || performance.now() - playedAt < GAP_MS) return;
  playedAt = performance.now();
  playNotes(NOTES_HZ);
}

/**
 * Repeats the ringtone in one tab, whatever the setting. If that tab closes, another takes over.
 * @param {AbortSignal} signal ends it
 */
export function playRingtone(signal) {
  if (!mayPlay()) return;
  const repeat = async () => {
    if (signal.aborted) return;
    playNotes(RINGTONE_HZ);
    const timer = setInterval(playNotes, RINGTONE_INTERVAL_MS, RINGTONE_HZ);
    await new Promise((resolve) => signal.addEventListener('abort', resolve));
    clearInterval(timer);
  };
  // The request is rejected if the call ends while another tab has the lock.
  (navigator.locks?.request('holdfast-ringtone', { signal }, repeat) ?? repeat()).catch(() => {});
}

/** @param {number[]} frequencies */
function playNotes(frequencies) {
  const context = (audio ??= new AudioContext());
  hasPlayed = true;
  context.resume();
  for (const [index, frequency] of frequencies.entries()) {
    const [note, volume, start] = [
      new OscillatorNode(context, { frequency }),
      new GainNode(context),
      context.currentTime + index * NOTE_S,
    ];
    volume.gain.setValueAtTime(0.2, start).exponentialRampToValueAtTime(0.001, start + 3 * NOTE_S);
    note.connect(volume).connect(context.destination);
    note.start(start);
    note.stop(start + 3 * NOTE_S);
  }
}
