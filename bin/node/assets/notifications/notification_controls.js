// The account page's controls for the default notification level, the sound, pauses, quiet hours by weekday, and keywords.

import { ApiError } from '../api.js';
import { h, say, show } from '../dom.js';
import { DAYS } from '../kept.js';
import { MINUTE_MS, daysLater, fullTime } from '../time/local_time.js';
import { isSoundOn, playTone, setSound } from './sound.js';
import { visible } from '../text.js';
import { locale, t } from '../words.js';
import { button, field, input, select } from '../ui/forms.js';
import { Setting, listField, openLiveForm } from '../ui/live_form.js';
import { menu } from '../view/popover.js';

/** @typedef {import('../app.js').App} App */

const PAUSE_MINUTES = [30, 60, 120];
/** The values of a day's preference that are not typed as two times. @type {Record<string, string>} */
const DAY_MODES = { '': 'usual', off: 'off', '00:00-24:00': 'all' };
/** Indexes into `DAYS`. */
const WEEK = [1, 2, 3, 4, 5, 6, 0];

export class NotificationControls {
  /** @param {App} app */
  constructor(app) {
    this.app = app;
    this.pause = h('small', { class: 'muted', 'data-testid': 'pause-state' });
    this.days = h('small', { class: 'muted', 'data-testid': 'days-state' });
    this.keywords = h('small', { class: 'muted', 'data-testid': 'keywords-state' });
    const row = (
      /** @type {string} */ name,
      /** @type {HTMLElement} */ state,
      /** @type {(app: App, anchor: HTMLElement) => void} */ open,
    ) => {
      const change = button(`${name}-change`, t('controls.change'), () => open(app, change));
      change.setAttribute('aria-label', `${t('controls.change')}: ${t(`controls.${name}`)}`);
      return h('div', { class: 'choice' }, h('span', {}, h('b', {}, t(`controls.${name}`)), state), change);
    };
    /** It is shown with the other quiet hours. */
    this.daysRow = row('days', this.days, openDays);
    const levels = ['all', 'mentions', 'none'].map((value) => h('option', { value }, t(`notify.${value}`)));
    const about = (/** @type {string} */ name) => ({ title: t(`controls.${name}`), note: t(`controls.${name}.text`) });
    this.level = new Setting(h('select', { 'data-testid': 'default-level' }, ...levels), about('level'), (level) =>
      app.kept.put('notify', level),
    );
    this.sound = new Setting(h('input', { type: 'checkbox', 'data-testid': 'sound' }), about('sound'), async (isOn) => {
      setSound(isOn);
      playTone();
      this.sound.show(isOn);
    });
    this.element = h(
      'div',
      { class: 'panel notification-controls' },
      this.level.element,
      this.sound.element,
      row('pause', this.pause, openPause),
      row('keywords', this.keywords, openKeywords),
    );
  }

  update() {
    const { app } = this;
    const { items, is_there } = app.kept;
    for (const element of [this.element, this.daysRow]) show(element, is_there);
    this.level.show(app.kept.defaultLevel);
    this.sound.show(isSoundOn());
    const days = WEEK.flatMap((day) => {
      const value = items.get(`quiet:${DAYS[day]}`);
      return value
        ? `${dayName(day)}: ${DAY_MODES[value] ? t(`controls.day.${DAY_MODES[value]}`) : visible(value)}`
        : [];
    });
    say(this.pause, pauseText(app, app.store.me?.name ?? '') || t('controls.pause.none'));
    say(this.days, days.join(', ') || t('controls.days.none'));
    say(this.keywords, visible(keywordsOf(app)) || t('controls.keywords.none'));
  }
}

/** Describes a person's pause, if there is one. @param {App} app @param {string} name */
export function pauseText(app, name) {
  const until = app.people.pausedUntil(name, app.clock.now());
  return until ? t('controls.paused', { time: fullTime(until) }) : '';
}

/** @param {App} app @param {HTMLElement} anchor */
export function openPause(app, anchor) {
  const now = app.clock.now();
  const item = (/** @type {string | number} */ name, /** @type {Date | null} */ until) => ({
    sign: until ? 'mute' : 'bell',
    text: t(`controls.pause.${name}`),
    testid: `pause-${name}`,
    act: () =>
      app.api.call('PUT', '/v1/me/pause', { until: until?.toISOString() ?? null }).catch((error) => app.toast(error)),
  });
  const pauses = PAUSE_MINUTES.map((minutes) => item(minutes, new Date(now + minutes * MINUTE_MS)));
  const resume = pauseText(app, app.store.me?.name ?? '') ? [item('off', null)] : [];
  menu(anchor, t('controls.pause'), [...resume, ...pauses, item('tomorrow', daysLater(new Date(now), 1))]);
}

/** @param {number} day 0 for Sunday */
function dayName(day) {
  return new Date(2023, 0, 1 + day).toLocaleDateString(locale(), { weekday: 'short' });
}

/**
 * The controls for one day's quiet hours.
 * @param {number} day
 * @param {string[]} usual the times that are offered first
 */
function dayRow(day, usual) {
  const options = [...Object.entries(DAY_MODES), ['custom', 'custom']].map(([value, name]) => [
    value,
    t(`controls.day.${name}`),
  ]);
  const mode = select(DAYS[day], options);
  const ends = ['from', 'to'].map((end) =>
    input(`${DAYS[day]}-${end}`, { type: 'time', 'aria-label': `${dayName(day)}: ${t(`calling.${end}`)}` }),
  );
  const times = h('fieldset', { class: 'two' }, ...ends);
  const update = () => (times.hidden = times.disabled = mode.value !== 'custom');
  mode.addEventListener('change', update);
  return {
    element: h('div', { class: 'quiet-day' }, h('label', { class: 'choice' }, dayName(day), mode), times),
    read: () => (mode.value === 'custom' ? `${ends[0].value}-${ends[1].value}` : mode.value),
    write(/** @type {unknown} */ current) {
      const value = String(current);
      mode.value = DAY_MODES[value] ? value : 'custom';
      [ends[0].value, ends[1].value] = DAY_MODES[value] ? usual : value.split('-');
      update();
    },
  };
}

/** Refuses quiet hours that end when they begin. @param {string} hours */
export function checkHours(hours) {
  const [from, to] = hours.split('-');
  if (from === to) throw new ApiError(400, 'quiet_hours_empty');
}

/** @param {App} app */
function openDays(app) {
  const usual = app.kept.quietHours ?? ['18:00', '09:00'];
  const fields = Object.fromEntries(WEEK.map((day) => [`quiet:${DAYS[day]}`, dayRow(day, usual)]));
  const form = {
    title: t('controls.days'),
    action: t('channel.save'),
    content: [h('p', { class: 'muted' }, t('controls.days.note')), ...Object.values(fields).map((it) => it.element)],
    fields,
    current: () => Object.fromEntries(Object.keys(fields).map((key) => [key, app.kept.items.get(key) ?? ''])),
  };
  openLiveForm(app, form, async (changes) => {
    const days = Object.entries(changes).map(([key, hours]) => [key, String(hours)]);
    for (const [, hours] of days) checkHours(hours);
    await app.kept.putAll(days);
  });
}

/** @param {App} app */
function keywordsOf(app) {
  return app.kept.items.get('keywords')?.replaceAll(',', ', ') ?? '';
}

/** @param {App} app */
function openKeywords(app) {
  const list = h('textarea', { name: 'keywords', rows: '3', dir: 'auto' });
  // Arabic, Chinese and Japanese have their own commas.
  const keywords = listField(list, /[\n,\u060c\u3001\uff0c]/);
  const form = {
    title: t('controls.keywords'),
    action: t('channel.save'),
    content: [field(t('controls.keywords.label'), list, t('controls.keywords.note'))],
    fields: { keywords },
    current: () => ({ keywords: keywordsOf(app) }),
  };
  openLiveForm(app, form, async (changes) => {
    if ('keywords' in changes)
      await app.api.call('PUT', '/v1/me/keywords', { keywords: keywords.mergeWith(keywordsOf(app)) });
  });
}
