// Feature levels. Older nodes refuse newer requests, so a feature is offered only when every node has it.

/** Collapsed threads, the activity list, presence, and the team's name. */
const LEVEL_9 = 9;
/** Bots, API tokens, webhooks and slash commands. */
const LEVEL_11 = 11;
/** Two-factor authentication, single sign-on and push notifications. */
const LEVEL_12 = 12;
/** Imports, claim links and exports. */
const LEVEL_13 = 13;
/** Quiet sockets, read markers with a log index, channel titles, notices and scheduled messages. */
const LEVEL_14 = 14;
/**
 * Undo, guests, e-mail, Slack's API, repeating reminders, sending a scheduled message now, previews and the list of
 * keyword matches.
 */
const LEVEL_15 = 15;
/** Job titles and time zones. */
const LEVEL_16 = 16;
/**
 * Changing several preferences or a whole user group with one request, closed DMs, the default notification level, the
 * list of reactions, and making a channel private.
 */
const LEVEL_17 = 17;
/**
 * Changing a channel only if it has a given id, taking a channel that is made private off all invites, and marking replies
 * as unread.
 */
const LEVEL_18 = 18;
/** Only owners receive password-reset links, and people see who has reset their password. */
const LEVEL_19 = 19;

/** @param {import('./app.js').App} app */
export function hasFollowLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= LEVEL_9;
}

/** @param {import('./app.js').App} app */
export function hasBotsLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= LEVEL_11;
}

/** @param {import('./app.js').App} app */
export function hasSignInLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= LEVEL_12;
}

/** @param {import('./app.js').App} app */
export function hasImportLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= LEVEL_13;
}

/** @param {import('./app.js').App} app */
export function hasScaleLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= LEVEL_14;
}

/** @param {import('./app.js').App} app */
export function hasNoticesLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= LEVEL_14;
}

/** User groups, announcement channels, pauses, keywords and scheduled messages. @param {import('./app.js').App} app */
export function hasScheduleLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= LEVEL_14;
}

/** @param {import('./app.js').App} app */
export function hasUndoLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= LEVEL_15;
}

/** @param {import('./app.js').App} app */
export function hasRepeatLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= LEVEL_15;
}

/** @param {import('./app.js').App} app */
export function hasGuestLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= LEVEL_15;
}

/** @param {import('./app.js').App} app */
export function hasSlackLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= LEVEL_15;
}

/** @param {import('./app.js').App} app */
export function hasProfileLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= LEVEL_16;
}

/** @param {import('./app.js').App} app */
export function hasLevel17(app) {
  return (app.pulse.cluster?.level ?? 0) >= LEVEL_17;
}

/** @param {import('./app.js').App} app */
export function hasLevel18(app) {
  return (app.pulse.cluster?.level ?? 0) >= LEVEL_18;
}

/** @param {import('./app.js').App} app */
export function hasLevel19(app) {
  return (app.pulse.cluster?.level ?? 0) >= LEVEL_19;
}
