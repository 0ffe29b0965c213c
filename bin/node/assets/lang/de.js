// The web client's strings in German.

import { ADMIN } from './de/admin.js';
import { ATTACHMENTS } from './de/attachments.js';
import { CLUSTER } from './de/cluster.js';
import { COMMON } from './de/common.js';
import { EMOJI } from './de/emoji.js';
import { ERRORS } from './de/errors.js';
import { GUESTS } from './de/guests.js';
import { IMPORT } from './de/import.js';
import { INTEGRATIONS } from './de/integrations.js';
import { MESSAGES } from './de/messages.js';
import { NAVIGATION } from './de/navigation.js';
import { PUSH } from './de/push.js';
import { SCHEDULED } from './de/scheduled.js';
import { SEARCH } from './de/search.js';
import { SIGN_IN } from './de/sign_in.js';
import { TEAM } from './de/team.js';
import { UNDO } from './de/undo.js';

export const DE = { ...COMMON, ...SEARCH, ...ATTACHMENTS, ...EMOJI, ...ERRORS, ...CLUSTER, ...MESSAGES, ...TEAM, ...INTEGRATIONS, ...SIGN_IN, ...PUSH, ...IMPORT, ...SCHEDULED, ...UNDO, ...NAVIGATION, ...GUESTS, ...ADMIN };
