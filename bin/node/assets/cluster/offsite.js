// The age of the off-site copy, among the facts of the cluster view.

import { say, set, show } from '../dom.js';
import { wholeTime } from '../text.js';
import { locale, t } from '../words.js';

/** @type {[Intl.RelativeTimeFormatUnit, number][]} */
const UNITS = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
  ['second', 1000],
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
 * @param {{age_s?: number} | undefined} status absent unless off-site backups are on
 */
export function showOffsite(fact, status) {
  const ageMs = status?.age_s === undefined ? null : 1000 * status.age_s;
  show(fact.element, Boolean(status));
  say(fact.value, ageMs === null ? t('cluster.offsite_none') : backupAge(ageMs));
  set(fact.value, 'title', ageMs === null ? null : wholeTime(new Date(Date.now() - ageMs)));
}
