// Feature levels. Older nodes refuse newer requests, so a feature is offered only when every node has it.

/** Collapsed threads, the activity list, presence, and the team's name. */
const FOLLOW_LEVEL = 9;
/** Bots, API tokens, webhooks and slash commands. */
const BOTS_LEVEL = 11;
/** Two-factor authentication, single sign-on and push notifications. */
const SIGN_IN_LEVEL = 12;
/** Imports, claim links and exports. */
const IMPORT_LEVEL = 13;
/** Quiet sockets, and read markers with a log index. */
const SCALE_LEVEL = 14;
/** Channel titles and notices. */
const NOTICES_LEVEL = 14;
const SCHEDULE_LEVEL = 14;
const UNDO_LEVEL = 15;
/** Repeating reminders, sending a scheduled message now, previews and the list of keyword matches. */
const REPEAT_LEVEL = 15;
/** Guests and e-mail. */
const GUEST_LEVEL = 15;
/** Slack's Web API and Socket Mode. */
const SLACK_LEVEL = 15;
/** Job titles and time zones. */
const PROFILE_LEVEL = 16;
/** Changing several preferences, or a whole user group, with one request. */
const BATCH_LEVEL = 17;

/** @param {import('./app.js').App} app */
export function hasFollowLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= FOLLOW_LEVEL;
}

/** @param {import('./app.js').App} app */
export function hasBotsLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= BOTS_LEVEL;
}

/** @param {import('./app.js').App} app */
export function hasSignInLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= SIGN_IN_LEVEL;
}

/** @param {import('./app.js').App} app */
export function hasImportLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= IMPORT_LEVEL;
}

/** @param {import('./app.js').App} app */
export function hasScaleLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= SCALE_LEVEL;
}

/** @param {import('./app.js').App} app */
export function hasNoticesLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= NOTICES_LEVEL;
}

/** User groups, announcement channels, pauses, keywords and scheduled messages. @param {import('./app.js').App} app */
export function hasScheduleLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= SCHEDULE_LEVEL;
}

/** @param {import('./app.js').App} app */
export function hasUndoLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= UNDO_LEVEL;
}

/** @param {import('./app.js').App} app */
export function hasRepeatLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= REPEAT_LEVEL;
}

/** @param {import('./app.js').App} app */
export function hasGuestLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= GUEST_LEVEL;
}

/** @param {import('./app.js').App} app */
export function hasSlackLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= SLACK_LEVEL;
}

/** @param {import('./app.js').App} app */
export function hasProfileLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= PROFILE_LEVEL;
}

/** @param {import('./app.js').App} app */
export function hasBatchLevel(app) {
  return (app.pulse.cluster?.level ?? 0) >= BATCH_LEVEL;
}
