// Creating, changing and filling the sidebar's own sections.

import { NAME_CHARS_MAX } from './sections.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { field, input, openForm, select } from '../ui/forms.js';
import { openLiveForm, textField } from '../ui/live_form.js';
import { menu } from '../view/popover.js';

/** @typedef {import('../app.js').App} App */

const NEW = '+';

function nameInput() {
  return input('name', {
    maxlength: NAME_CHARS_MAX,
    pattern: '.*\\S.*',
    dir: 'auto',
    autocapitalize: 'sentences',
  });
}

/** @param {App} app */
export function openNewSection(app) {
  openForm(
    { title: t('sections.new'), action: t('sections.create') },
    [field(t('sections.name'), nameInput(), t('sections.note'))],
    ({ name }) => app.sections.create(name),
  );
}

/** @param {App} app @param {import('../messages/conversation.js').Conversation} conversation */
export function openSectionChoice(app, conversation) {
  const { sections } = app;
  const options = [
    ['', t('sections.none')],
    ...sections.all.map(({ id, name }) => [id, visible(name)]),
    [NEW, t('sections.new')],
  ];
  const choice = select('section', options, sections.of(conversation) ?? options[1][0]);
  const name = nameInput();
  const nameField = field(t('sections.name'), name);
  const update = () => (nameField.hidden = name.disabled = choice.value !== NEW);
  choice.addEventListener('change', update);
  update();
  openForm(
    { title: t('sections.move'), action: t('channel.save') },
    [field(t('sections.section'), choice), nameField],
    async (values) => {
      await (values.section === NEW
        ? sections.create(values.name, conversation)
        : sections.move(conversation, values.section));
    },
  );
}

/** @param {App} app @param {string} id */
function openSectionName(app, id) {
  const name = nameInput();
  const find = () => app.sections.all.find((section) => section.id === id);
  const form = {
    title: t('sections.rename'),
    action: t('channel.save'),
    content: [field(t('sections.name'), name)],
    fields: { name: textField(name) },
    current: () => ({ name: find()?.name ?? name.value }),
  };
  openLiveForm(app, form, async (changes) => {
    const section = find();
    if (section && 'name' in changes) await app.sections.save({ ...section, name: name.value.trim() });
  });
}

/** @param {App} app @param {HTMLElement} anchor @param {string} id */
export function openSectionMenu(app, anchor, id) {
  const { all } = app.sections;
  const index = all.findIndex((section) => section.id === id);
  const item = (/** @type {string} */ sign, /** @type {string} */ name, /** @type {() => unknown} */ act) => ({
    sign,
    text: t(`sections.${name}`),
    testid: `section-${name}`,
    act: () => Promise.resolve(act()).catch((error) => app.toast(error)),
  });
  menu(anchor, t('sections.options'), [
    item('edit', 'rename', () => openSectionName(app, id)),
    ...(index > 0 ? [item('up', 'up', () => app.sections.shift(id, -1))] : []),
    ...(index < all.length - 1 ? [item('down', 'down', () => app.sections.shift(id, 1))] : []),
    item('trash', 'delete', () => app.sections.remove(id)),
  ]);
}
