// The names of keyboard shortcuts on this system.

/** Replaces Ctrl and Alt with the keys that a Mac has for them. @param {string} text */
export function shortcut(text) {
  return /^(Mac|iP)/.test(navigator.platform)
    ? text.replace(/\bCtrl\b/g, '\u2318').replace(/\bAlt\b/g, '\u2325')
    : text;
}
