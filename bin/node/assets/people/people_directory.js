// The directory of people.

import { h } from '../dom.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { avatar } from '../view/avatar.js';
import { personTag } from '../integrations/bot_tag.js';
import { dialog } from '../view/dialogs.js';
import { PagedList } from '../ui/paged_list.js';
import { localTimeOf } from './profile_details.js';

const PEOPLE_PER_PAGE = 50;

/** @param {import('../app.js').App} app */
export function openDirectory(app) {
  const find = async (/** @type {string} */ typed, /** @type {string | null} */ after) => {
    const q = typed.replace(/^@/, '');
    const page = await app.get(
      `/v1/users?${new URLSearchParams({ limit: String(PEOPLE_PER_PAGE), ...(q && { q }), ...(after && { after }) })}`,
    );
    for (const person of page.items) app.people.learn(person);
    return { ...page, items: page.items.filter((/** @type {any} */ person) => !person.deleted && !person.suspended) };
  };
  const row = (/** @type {{name: string, job_title?: string}} */ { name, job_title = '' }) => {
    const called = app.people.called(name);
    const title = h(
      'span',
      {},
      h('button', { type: 'button', class: 'person-name', dir: 'auto', 'data-profile': name }, visible(called)),
      personTag(app.people, name),
    );
    const details = h(
      'small',
      { class: 'muted' },
      [`@${name}`, visible(job_title), localTimeOf(app, name)].filter(Boolean).join(' \u00b7 '),
    );
    return h(
      'li',
      { 'data-testid': 'directory-person', 'data-user': name },
      avatar(name, { called, has_presence: true }),
      h('div', { class: 'card-text' }, title, details),
    );
  };
  const people = new PagedList(t('team.filter'), find, row);
  dialog('directory', t('directory.title'), people.element);
  people.input.focus();
}
