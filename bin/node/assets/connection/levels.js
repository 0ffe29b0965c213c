// Feature levels. Older nodes refuse newer requests, so a feature is offered only when every node has it.

/**
 * Only owners receive password-reset links, and people see who has reset their password. It also has the legal hold,
 * filtered exports, offboarding, repeating messages and usage.
 */
const LEVEL_19 = 19;

/** @param {import('../app.js').App} app */
export function hasLevel19(app) {
  return (app.pulse.cluster?.level ?? 0) >= LEVEL_19;
}
