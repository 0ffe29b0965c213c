// How long messages are kept: the times to choose from, and a question before any message is deleted by them.

import { t } from '../words.js';
import { kept } from './audit.js';
import { confirm } from './dialogs.js';
import { consequences } from '../undo/undo.js';

const TIMES_S = [30 * 86_400, 90 * 86_400, 365 * 86_400];

/** The times as pairs of value and label; for ever, which is no time, comes last. @param {string} now in seconds */
export function times(now) {
  const all = [...new Set([...TIMES_S, Number(now) || undefined, undefined])].sort((one, other) => one - other);
  return all.map((seconds) => [String(seconds ?? 'forever'), kept(seconds)]);
}

/** Asks before a retention period that may delete messages. @param {import('../app.js').App} app @param {string} time */
export async function isMeant(app, time) {
  if (time === 'forever') return true;
  const text = await consequences(app, t('keeping.text'), t('undo.retention'), { held: t('hold.retention') });
  return confirm({ title: t('keeping.ask'), text, act: t('keeping.act') });
}
