// The dialog that sets the time of a message or a reminder, and the ways to it.

import { ApiError } from '../api.js';
import { h } from '../dom.js';
import { hasLevel19 } from '../connection/levels.js';
import { visible } from '../text.js';
import {
  MINUTE_MS,
  daysLater,
  fieldsOf,
  firstOccurrence,
  localTime,
  nextOccurrence,
  zoneName,
} from '../time/local_time.js';
import { parseReminder } from './reminder_text.js';
import { parseInvocation } from '../commands/slash_commands.js';
import { language, t } from '../words.js';
import { confirmBroadcast } from '../composer/broadcast.js';
import { field, input, select } from '../ui/forms.js';
import { openLiveForm, textField } from '../ui/live_form.js';

/** @typedef {import('../app.js').App} App */

/** @type {Record<string, (now: Date) => Date>} */
const PRESETS = {
  soon: (now) => new Date(now.getTime() + 20 * MINUTE_MS),
  hour: (now) => new Date(now.getTime() + 60 * MINUTE_MS),
  tomorrow: (now) => daysLater(now, 1),
  monday: (now) => daysLater(now, 7 - ((now.getDay() + 6) % 7)),
};

/** A stopped repeating message resumes on its usual day and time. @param {{at?: string, every?: string}} draft @param {Date} now */
function keptTime({ at, every }, now) {
  if (!at) return null;
  return new Date(at) > now ? new Date(at) : every ? nextOccurrence(new Date(at), every, now) : null;
}

/**
 * @param {App} app
 * @param {import('./scheduled.js').Draft & {kind?: string, note?: string}} draft `note` says why the dialog asks
 * @returns {Promise<boolean>} whether it was saved
 */
export function openSchedule(app, draft) {
  const kind = draft.kind ?? (draft.to ? 'message' : 'reminder');
  const kept = keptTime(draft, new Date(app.clock.now()));
  const options = [...Object.keys(PRESETS), 'custom'].map((name) => [name, t(`scheduled.at.${name}`)]);
  const preset = select('preset', options, kept ? 'custom' : kind === 'message' ? 'tomorrow' : 'hour');
  const [day, time] = ['date', 'time'].map((type) => input(type, { type, oninput: () => (preset.value = 'custom') }));
  const fill = () => {
    const date = PRESETS[preset.value]?.(new Date(app.clock.now())) ?? kept;
    if (date) [day.value, time.value] = fieldsOf(date);
  };
  preset.addEventListener('change', fill);
  fill();
  const text = h('textarea', { name: 'text', rows: '3', dir: 'auto', required: kind === 'message' || !draft.message });
  const every = select(
    'every',
    ['never', 'day', 'weekday', 'week'].map((name) => [name, t(`scheduled.repeats.${name}`)]),
  );
  const mayRepeat = kind === 'reminder' || hasLevel19(app);
  const content = [
    ...(draft.note ? [h('p', { class: 'notice', 'data-testid': 'schedule-note' }, draft.note)] : []),
    field(t('scheduled.when'), preset, zoneName()),
    h('div', { class: 'two' }, field(t('scheduled.date'), day), field(t('scheduled.time'), time)),
    ...(mayRepeat ? [field(t('scheduled.repeat'), every)] : []),
    field(t(`scheduled.text.${kind}`), text),
  ];
  const at = {
    read: () => `${day.value} ${time.value}`,
    write: (/** @type {unknown} */ value) => ([day.value, time.value] = String(value).split(' ')),
  };
  const offered = at.read();
  const form = {
    title: t(`scheduled.new.${kind}`),
    action: t('scheduled.save'),
    content,
    fields: { text: textField(text), every: textField(every), at },
    // The request replaces the whole item, with the current value of each field that is not edited.
    current() {
      const item = app.scheduled.items.find(({ id }) => id === draft.id) ?? draft;
      const date = item.at !== draft.at && keptTime(item, new Date(app.clock.now()));
      return { text: item.text ?? '', every: item.every ?? 'never', at: date ? fieldsOf(date).join(' ') : offered };
    },
  };
  return new Promise((resolve) => {
    let saving = Promise.resolve(false);
    const submit = async () => {
      const saved = app.scheduled.save(
        { ...draft, text: text.value, every: mayRepeat ? every.value : undefined },
        firstOccurrence(localTime(day.value, time.value), every.value),
      );
      saving = saved.then(
        () => true,
        () => false,
      );
      await saved;
    };
    // The user may close the dialog while the request is running.
    openLiveForm(app, form, submit).addEventListener('close', () => resolve(saving));
  });
}

/** Schedules the text of a message box, which keeps it until then. @param {import('../view/composer.js').Composer} composer */
export async function sendLater(composer) {
  const {
    app,
    draft,
    label,
    answering,
    input: { value: text },
  } = composer;
  if (composer.tray.uploads.length > 0) return app.toast(new ApiError(400, 'scheduled_files'));
  if (parseInvocation(text)) return app.toast(new ApiError(400, 'scheduled_command'));
  if ((await confirmBroadcast(composer, text)) === false) return;
  const { reply_to, thread_only } = composer.on.place?.() ?? {};
  if (!label || !(await openSchedule(app, { to: label, text, message: answering ?? reply_to, thread_only }))) return;
  if (composer.draft === draft) composer.answer(null);
  composer.runner.clearDraft(draft, text);
}

/** Runs `/remind` for the user or a channel, and asks for the time unless the text has a clear one. @param {App} app @param {string} typed */
export async function remind(app, typed) {
  const { to, text, at, every, suggestion } = parseReminder(typed, new Date(app.clock.now()), {
    me: app.store.me?.name ?? '',
    isPerson: (name) => app.people.known.has(name),
    isChannel: (label) => app.channels.has(label),
    language: language(),
  });
  if (to && every && !hasLevel19(app)) throw new ApiError(400, 'upgrade_under_way');
  if (to && (await confirmBroadcast({ app, label: to }, text)) === false) return false;
  if (at) return app.scheduled.save({ to, text, every }, at);
  const place = to ? `${t('scheduled.to', { name: visible(to) })}. ` : '';
  return openSchedule(app, {
    to,
    text,
    every,
    at: suggestion?.toISOString(),
    note: typed === '' ? undefined : place + t('scheduled.unclear'),
  });
}
