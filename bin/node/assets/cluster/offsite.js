// The age of the newest off-site backup, among the facts of the cluster view.

import { say, set, show } from '../dom.js';
import { wholeTime } from '../text.js';
import { locale, t } from '../words.js';

/** @type {[Intl.RelativeTimeFormatUnit, number][]} */
const UNITS = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
];

/**
 * Words the age in the largest unit of which it has two.
 * @param {number} ageMs
 * @returns {string}
 */
export function backupAge(ageMs) {
  const unit = UNITS.find(([, ms]) => ageMs >= 2 * ms);
  if (!unit) return t('cluster.offsite_now');
  return new Intl.RelativeTimeFormat(locale()).format(-Math.floor(ageMs / unit[1]), unit[0]);
}

/**
 * @param {{element: HTMLElement, value: HTMLElement}} fact
 * @param {{last_success?: string} | undefined} status absent unless off-site backups are on
 */
export function showOffsite(fact, status) {
  const time = status?.last_success ? new Date(status.last_success) : null;
  show(fact.element, Boolean(status));
  say(fact.value, time ? backupAge(Date.now() - time.getTime()) : t('cluster.offsite_none'));
  set(fact.value, 'title', time ? wholeTime(time) : null);
}
