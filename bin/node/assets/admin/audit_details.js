// The sentences of audit log entries that depend on more than their `act`.

import { size, visible } from '../text.js';
import { t } from '../words.js';
import { time } from '../view/invite.js';

/** @typedef {Record<string, any>} Entry */

/**
 * Returns the sentence of an entry with details, or null for one that needs none. Older entries lack some details.
 * @param {Entry} entry
 * @param {Record<string, any>} common the values that every sentence can use
 */
export function detailedSentence(entry, common) {
  const { act, user, command, file_bytes: fileBytes } = entry;
  const values = { ...entry, ...common };
  if (act === 'exported') return exportSentence(entry, values);
  if (act === 'offboard' && entry.manager) return t('audit.offboard_bots', values);
  if (act === 'delete_account' && entry.erase_messages) return t('audit.erase_account', values);
  if (entry.action === 'delete_account' && user) return `${t(`audit.${act}`, values)} (@${user})`;
  if (act === 'call_url') return t(entry.enabled === false ? 'audit.call_url_removed' : 'audit.call_url', values);
  if (act === 'team_name' && !entry.name) return t('audit.team_name_removed', values);
  if (command && ['set_command', 'remove_command'].includes(act)) return t(`audit.${act}.named`, values);
  if (act === 'delete_usergroup' && user) return t('audit.delete_usergroup.named', values);
  if (act !== 'delete_usergroup' && act.includes('usergroup') && !user) return t('audit.former_usergroup', values);
  if (act === 'usergroup_members') return t('audit.usergroup_members', { added: 0, removed: 0, ...values });
  if (act === 'file_limits' && fileBytes !== undefined)
    return t('audit.file_limits.sizes', { ...values, each: size(fileBytes), all: size(entry.all_bytes) });
  return null;
}

/** Tells apart the entries for different invites, tokens and webhooks. @param {Entry} entry */
export function subjectId({ invite, token, hook }) {
  const id = invite ?? token ?? hook;
  return id ? ` (${t('audit.id', { id })})` : '';
}

/** @param {Entry} entry @param {Record<string, any>} values */
function exportSentence(entry, values) {
  const { from = [], channels = [], private_channels: hidden, after, before } = entry;
  const places = channels.map((/** @type {string} */ name) => `#${name}`);
  if (hidden > 0) places.push(t('audit.export.private', { n: hidden }));
  const filters = [
    from.length > 0 &&
      t('audit.export.from', { names: from.map((/** @type {string} */ name) => `@${name}`).join(', ') }),
    places.length > 0 && t('audit.export.in', { names: places.join(', ') }),
    after && t('audit.export.after', { time: time(after) }),
    before && t('audit.export.before', { time: time(before) }),
  ].filter(Boolean);
  const sentences =
    filters.length > 0
      ? [
          t('audit.export.filtered', { ...values, filters: visible(filters.join('; ')) }),
          entry.private && t('audit.export.with_private'),
        ]
      : [t(entry.private ? 'audit.exported_private' : 'audit.exported', values)];
  return [...sentences, entry.include_deleted && t('audit.export.with_deleted')].filter(Boolean).join('. ');
}
