// The web client's strings in English.

import { ADMIN } from './en/admin.js';
import { ATTACHMENTS } from './en/attachments.js';
import { CLUSTER } from './en/cluster.js';
import { COMMON } from './en/common.js';
import { EMOJI } from './en/emoji.js';
import { ERRORS } from './en/errors.js';
import { GUESTS } from './en/guests.js';
import { IMPORT } from './en/import.js';
import { INTEGRATIONS } from './en/integrations.js';
import { MESSAGES } from './en/messages.js';
import { NAVIGATION } from './en/navigation.js';
import { PUSH } from './en/push.js';
import { SCHEDULED } from './en/scheduled.js';
import { SEARCH } from './en/search.js';
import { SIGN_IN } from './en/sign_in.js';
import { TEAM } from './en/team.js';
import { UNDO } from './en/undo.js';

export const EN = { ...COMMON, ...SEARCH, ...ATTACHMENTS, ...EMOJI, ...ERRORS, ...CLUSTER, ...MESSAGES, ...TEAM, ...INTEGRATIONS, ...SIGN_IN, ...PUSH, ...IMPORT, ...SCHEDULED, ...UNDO, ...NAVIGATION, ...GUESTS, ...ADMIN };
