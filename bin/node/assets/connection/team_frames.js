// Applies a frame to what the page caches about the team, after the store has taken it.

import { onChannelDeleted } from '../channels/deletion.js';
import { onDigest } from './digests.js';
import { onChannel, onPerson, onResync } from '../channels/directory.js';
import { trimMessages } from '../messages/trimming.js';

/** @param {import('../app.js').App} app @param {import('../../types/frames.js').Frame} frame */
export function applyTeamFrame(app, frame) {
  if (frame.type === 'channel') onChannel(app, frame.channel);
  if (frame.type === 'channel_deleted') onChannelDeleted(app, frame);
  if (frame.type === 'person') onPerson(app, frame.person);
  if (frame.type === 'person' && frame.person.name === app.store.me?.name) app.team.own_version += 1;
  if (frame.settled !== undefined) onDigest(app, frame);
  if (frame.type === 'team') app.team.given_name = frame.name;
  if (frame.type === 'team') app.team.call_url = frame.call_url ?? '';
  if (frame.type === 'team') app.team.legal_hold = frame.legal_hold === true;
  if (frame.type === 'team' || frame.type === 'resync') app.team.settings_version += 1;
  if (frame.type === 'resync') onResync(app);
  if (frame.type === 'preference') app.kept.told(frame);
  // The view trims the open conversation, around what the user looks at.
  if (frame.type === 'message' && frame.message.conversation !== app.route.label)
    trimMessages(app.store.conversation(frame.message.conversation));
}
