// What may be meant while one types: people after `@`, channels after `#`, emoji after `:`, commands after a leading `/`.
// Arrows choose, Enter or Tab take, Esc lets it be.

import { h, icon, set, show } from '../dom.js';
import { emojiLike, loadEmoji } from '../emoji.js';
import { findPeople, knownPeople, matchesName } from '../people/people_search.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { ALL } from '../formatting/rich.js';
import { avatar } from './avatar.js';
import { personTag } from '../integrations/bot_tag.js';
import { builtInCommands } from '../commands/built_in_commands.js';
import { ownEmoji, teamEmoji } from './faces.js';
import { isInAnyCode, lineBefore, put } from './field.js';

const LIMIT = 8;
const BEGUN = /(?:^|[^a-z0-9.+/@:#&=[-]|.(?=[\uff20\uff03])|@[\w.-]+[+/&](?=@))([@:#\uff20\uff03])([\p{L}\p{M}\p{N}_.+-]*)$/iu;
/** A display name of up to three words. */
const BEGUN_NAME = /(?:^|\s)([@\uff20])([\p{L}\p{M}.-]+(?: [\p{L}\p{M}.\x27\u2019-]+){1,2})$/u;
const COMMAND_PREFIX = /^\/([a-z0-9._-]*)$/i;

/** @typedef {{text: string, sign: any, name: string, note: string, tag?: any}} Hint */

let lists = 0;

export class Hints {
  /**
   * @param {import('../app.js').App} app
   * @param {any} input
   * @param {() => string} label of the conversation
   * @param {import('../commands/command_runner.js').CommandRunner} runner
   */
  constructor(app, input, label, runner) {
    this.runner = runner;
    this.app = app;
    this.input = input;
    this.label = label;
    /** @type {Hint[]} */
    this.items = [];
    this.chosen = 0;
    /** How much of the text the hint replaces. */
    this.length = 0;
    this.id = `hints-${(lists += 1)}`;
    this.element = h('ul', { class: 'hints', id: this.id, role: 'listbox', 'aria-label': t('write.hints'), 'data-testid': 'hints', hidden: true });
    set(input, 'aria-autocomplete', 'list');
    set(input, 'aria-controls', this.id);
    input.addEventListener('blur', () => this.close());
  }

  /** Something was typed. */
  typed() {
    const { value, selectionStart: caret, selectionEnd } = this.input;
    const line = lineBefore(this.input);
    const [, sign, word = ''] = (caret === selectionEnd && !isInAnyCode(this.input) && (BEGUN.exec(line) ?? this.begunName(line))) || [];
    // An input method writes full-width signs and letters.
    const [kind, begun] = [sign?.normalize('NFKC'), word.normalize('NFKC')];
    this.length = word.length + 1;
    this.chosen = 0;
    this.items = [];
    const { app } = this;
    if (kind === '@') this.suggest(() => this.people(begun.toLowerCase()), () => Promise.all([findPeople(app, begun, LIMIT), app.userGroups.refresh(), this.label().startsWith('#') && app.members.load(this.label(), true).catch(() => {})]));
    if (kind === ':' && /^[\w.+-]{2,}$/.test(begun)) this.suggest(() => emoji(begun), loadEmoji);
    if (kind === '#' && /^\p{L}/u.test(begun)) this.suggest(() => this.channels(begun.toLowerCase()), () => app.channelNames.loaded);
    if (caret === selectionEnd) this.suggestCommands(value.slice(0, caret));
    this.draw();
  }

  /** After a whole username and a space comes the message, unless it continues the display name exactly. @param {string} line */
  begunName(line) {
    const found = BEGUN_NAME.exec(line);
    const first = found?.[2].split(' ')[0].toLowerCase();
    const { people } = this.app;
    return found && people.known.has(first) && !people.called(first).startsWith(found[2]) ? null : found;
  }

  /** @param {string} typed the text before the caret */
  suggestCommands(typed) {
    const { commands, composer } = this.runner;
    const prefix = COMMAND_PREFIX.exec(typed)?.[1].toLowerCase();
    if (prefix === undefined || composer.editing !== null) return;
    this.length = typed.length;
    const make = ({ name, bot, description }) => ({ text: `/${name} `, sign: bot && avatar(bot, { called: this.app.people.called(bot), size: 'tiny' }), name: `/${name}`, note: visible(description ?? '') });
    const load = async () => (prefix === '' || commands.known === null ? commands.load() : commands.loading);
    const isOffered = (name) => name.startsWith(prefix) && !commands.known?.some((one) => one.name === name);
    const builtIn = () => [...builtInCommands(this.app).keys()].filter(isOffered).map((name) => ({ name, description: t(`builtin.${name}`) }));
    this.suggest(() => [...commands.matching(prefix), ...builtIn()].slice(0, LIMIT).map(make), load);
  }

  /** Suggests at once, and again when more data has arrived, unless the text has changed or the list was closed. */
  suggest(find, load) {
    const { value } = this.input;
    const first = (this.items = find());
    const again = () => {
      if (this.input.value !== value || this.items !== first || this.chosen !== 0 || document.activeElement !== this.input) return;
      this.items = find();
      this.draw();
    };
    load().then(again, () => {});
  }

  /** @returns {Hint[]} */
  channels(begun) {
    return this.app.channelNames.matching(begun).slice(0, LIMIT).map((name) => ({ text: `#${name} `, sign: '', name: `#${name}`, note: visible(this.app.channels.get(`#${name}`)?.title ?? '') }));
  }

  /** People to mention: members first, and among them the latest authors. @returns {Hint[]} */
  people(begun) {
    const { people, store, members } = this.app;
    const label = this.label();
    const authors = (store.conversations.get(label)?.messages ?? []).map((it) => it.author);
    const rank = (name) => authors.lastIndexOf(name);
    const found = knownPeople(this.app, begun).map(({ name }) => name).filter((name) => name !== store.me?.name);
    found.sort((one, other) => Number(people.isSuspended(one)) - Number(people.isSuspended(other)) || Number(members.lacks(label, one)) - Number(members.lacks(label, other)) || rank(other) - rank(one));
    const isNamed = (name) => matchesName({ ...people.known.get(name), name }, begun);
    const note = (name) => [`@${name}`, !isNamed(name) && visible(people.known.get(name)?.job_title ?? ''), people.isSuspended(name) ? t('team.suspended') : members.lacks(label, name) && t('write.outsider')].filter(Boolean).join(' \u00b7 ');
    const make = (name) => ({ text: `@${name} `, sign: avatar(name, { called: people.called(name), size: 'tiny' }), name: visible(people.called(name)), note: note(name), tag: personTag(people, name) });
    const all = label.startsWith('#') && begun !== '' ? ALL.filter((word) => word.startsWith(begun)).slice(0, 1) : [];
    const groups = this.app.userGroups.items.filter(({ name }) => name.startsWith(begun)).slice(0, LIMIT);
    const group = ({ name, users }) => ({ text: `@${name} `, sign: icon('people', 16), name: `@${name}`, note: t('members', { n: users.length }) });
    // `@design` and Enter must choose a user or group of that name, not a designer.
    const named = new Set(found.filter(isNamed));
    const titled = found.filter((name) => !named.has(name)).slice(0, Math.max(0, LIMIT - named.size));
    return [...[...named].slice(0, LIMIT).map(make), ...groups.map(group), ...all.map((word) => ({ text: `@${word} `, sign: '', name: `@${word}`, note: t(word === 'here' ? 'write.here' : 'write.all') })), ...titled.map(make)];
  }

  draw() {
    this.element.replaceChildren(...this.items.map((item, place) => this.row(item, place)));
    show(this.element, this.items.length > 0);
    set(this.input, 'aria-activedescendant', this.items.length > 0 ? `${this.id}-${this.chosen}` : null);
    this.element.children[this.chosen]?.scrollIntoView({ block: 'nearest' });
  }

  row(item, place) {
    const take = (event) => {
      // The text keeps the focus.
      event.preventDefault();
      this.take(place);
    };
    return h(
      'li',
      { id: `${this.id}-${place}`, role: 'option', 'aria-selected': String(place === this.chosen), 'data-testid': 'hint', onmousedown: take },
      h('span', { class: 'hint-sign' }, item.sign),
      h('bdi', {}, item.name),
      item.tag,
      h('small', { class: 'muted' }, item.note),
    );
  }

  take(place) {
    const caret = this.input.selectionStart;
    put(this.input, caret - this.length, caret, this.items[place].text);
    this.close();
  }

  close() {
    if (this.items.length === 0) return;
    this.items = [];
    this.draw();
  }

  /** @returns {boolean} whether the key was meant for the hints */
  key(event) {
    if (this.items.length === 0) return false;
    const by = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    const is_taken = (event.key === 'Enter' && !event.shiftKey) || event.key === 'Tab';
    if (!by && !is_taken && event.key !== 'Escape') return false;
    event.preventDefault();
    if (is_taken) {
      this.take(this.chosen);
    } else if (by) {
      this.chosen = (this.chosen + by + this.items.length) % this.items.length;
      this.draw();
    } else {
      this.close();
    }
    return true;
  }
}

/** @returns {Hint[]} */
function emoji(begun) {
  const own = (teamEmoji()?.like(begun, LIMIT) ?? []).map(({ name }) => `:${name}:`);
  const ours = own.map((name) => ({ text: `${name} `, sign: ownEmoji(name, { is_drawn: true }), name, note: '' }));
  return [...ours, ...emojiLike(begun, LIMIT).map(({ sign, names }) => ({ text: `${sign} `, sign, name: `:${names[0]}:`, note: '' }))].slice(0, LIMIT);
}
