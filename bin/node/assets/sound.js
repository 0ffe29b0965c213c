// The optional tone for a notification. Each browser has its own setting, because it depends on where the device is.

const SOUND_KEY = 'holdfast-sound';
/** A burst of messages gets one tone. */
const GAP_MS = 3_000;
const NOTES_HZ = [660, 880];
const NOTE_S = 0.12;

/** @type {AudioContext | undefined} */
let audio;
let playedAt = -Infinity;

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

export function playTone() {
  // Before the first gesture, a browser would hold the tone back and play it much later.
  if (!isSoundOn() || navigator.userActivation?.hasBeenActive === false || performance.now() - playedAt < GAP_MS) return;
  playedAt = performance.now();
  const context = (audio ??= new AudioContext());
  context.resume();
  for (const [index, frequency] of NOTES_HZ.entries()) {
    const [note, volume, start] = [new OscillatorNode(context, { frequency }), new GainNode(context), context.currentTime + index * NOTE_S];
    volume.gain.setValueAtTime(0.2, start).exponentialRampToValueAtTime(0.001, start + 3 * NOTE_S);
    note.connect(volume).connect(context.destination);
    note.start(start);
    note.stop(start + 3 * NOTE_S);
  }
}
