// The emoji picker: recently used emoji, custom emoji, the Unicode categories, search and skin tones.

import { h, icon, say, set } from '../dom.js';
import { EMOJI, emojiLabel, emojiOf, loadEmoji, searchEmoji, setSkinTone, skinTone, withSkinTone } from '../emoji.js';
import { t } from '../words.js';
import { openEmoji } from './emoji.js';
import { EmojiGrid } from '../messages/emoji_grid.js';
import { teamEmoji } from './faces.js';
import { popover } from './popover.js';

const USED = 'holdfast-emoji';
const USED_MAX = 16;
const FOUND_MAX = 120;
const AT_FIRST = ['\u{1f44d}', '\u2764\ufe0f', '\u{1f602}', '\u{1f389}', '\u{1f440}', '\u2705', '\u{1f64f}', '\u{1f622}'];
const CATEGORY_ICONS = { smileys: '😀', people: '👋', nature: '🌿', food: '🍔', travel: '✈️', activities: '⚽', objects: '💡', symbols: '🔣', flags: '🏁' };
const TONE_SAMPLES = ['✋', '✋🏻', '✋🏼', '✋🏽', '✋🏾', '✋🏿'];

/** Those used last in this browser. @returns {string[]} */
export function used() {
  try {
    const kept = (localStorage.getItem(USED) ?? '').split(' ').filter(Boolean);
    return [...new Set([...kept, ...AT_FIRST])].slice(0, USED_MAX);
  } catch {
    return AT_FIRST;
  }
}

/** @param {string} sign */
export function use(sign) {
  try {
    localStorage.setItem(USED, [sign, ...used().filter((one) => one !== sign)].slice(0, USED_MAX).join(' '));
  } catch {
    // A browser may allow a page to keep nothing.
  }
}

/**
 * @param {any} anchor
 * @param {(sign: string) => void} onTake
 */
export function openPicker(anchor, onTake) {
  new Picker(anchor, onTake);
}

class Picker {
  /** @param {any} anchor @param {(sign: string) => void} onTake */
  constructor(anchor, onTake) {
    this.onTake = onTake;
    this.custom = teamEmoji();
    this.isLoading = EMOJI.size === 0;
    this.input = h('input', {
      type: 'search',
      'data-testid': 'emoji-search',
      placeholder: t('emoji.find'),
      'aria-label': t('emoji.find'),
      autocapitalize: 'none',
      spellcheck: 'false',
      oninput: () => this.search(),
      onkeydown: (event) => this.onKey(event),
    });
    this.grid = new EmojiGrid({ pick: (sign) => this.pick(sign), preview: (choice) => this.preview(choice), leave: () => this.input.focus() });
    this.grid.element.addEventListener('scroll', () => this.markCategory(), { passive: true });
    this.categories = h('div', { class: 'picker-categories', role: 'group', 'aria-label': t('emoji.categories') }, ...Object.entries(CATEGORY_ICONS).map(([id, sign]) => this.category(id, sign)));
    this.status = h('p', { class: 'muted picker-status', role: 'status' });
    this.caption = h('p', { class: 'picker-caption', 'aria-hidden': 'true' });
    const add = () => (this.element.hidePopover(), openEmoji());
    const addButton = this.custom && !this.custom.app.team.is_guest && h('button', { type: 'button', class: 'link more-emoji', 'data-testid': 'emoji-add', onclick: add }, icon('plus', 16), t('emoji.own.add'));
    this.element = popover(
      anchor,
      { class: 'picker', role: 'dialog', 'aria-label': t('write.emoji'), 'data-testid': 'picker' },
      h('div', { class: 'picker-head' }, this.input, this.toneSelect()),
      this.categories,
      h('div', { class: 'picker-main' }, this.grid.element, this.status),
      h('div', { class: 'picker-foot' }, this.caption, addButton),
    );
    if (!this.element) return;
    if (matchMedia('(hover: hover)').matches) this.input.focus();
    this.draw();
    this.loaded = this.isLoading && loadEmoji().then(() => {
      this.isLoading = false;
      this.draw();
    });
  }

  category(id, sign) {
    const jump = () => {
      if (this.input.value !== '') {
        this.input.value = '';
        this.draw();
      }
      this.grid.scrollTo(id);
    };
    const title = t(`emoji.${id}`);
    return h('button', { type: 'button', 'data-category': id, 'aria-label': title, title, onclick: jump }, sign);
  }

  markCategory() {
    const id = this.grid.topSection();
    for (const button of this.categories.children) set(button, 'aria-current', button.dataset.category === id && 'true');
  }

  toneSelect() {
    const options = TONE_SAMPLES.map((sign, tone) => h('option', { value: tone, selected: tone === skinTone(), 'aria-label': t(`emoji.tone.${tone}`) }, sign));
    const change = ({ target }) => {
      setSkinTone(Number(target.value));
      this.draw();
    };
    return h('select', { 'data-testid': 'skin-tone', 'aria-label': t('emoji.tone'), title: t('emoji.tone'), onchange: change }, ...options);
  }

  search() {
    this.draw();
    this.grid.element.scrollTop = 0;
  }

  get query() {
    return this.input.value.trim().replace(/^:|:$/g, '');
  }

  draw() {
    const { query, custom } = this;
    const customChoices = (list) => list.map(({ name }) => choiceOf(`:${name}:`));
    const choices = (list) => list.map((emoji) => choiceOf(withSkinTone(emoji)));
    const titled = (id, list) => ({ id, title: t(`emoji.${id}`), choices: list });
    if (query === '') {
      const recent = used().filter((sign) => !sign.startsWith(':') || custom?.path(sign));
      const categories = [...EMOJI].map(([id, list]) => titled(id, choices(list)));
      this.grid.show([titled('used', recent.map(choiceOf)), titled('own', customChoices([...(custom?.emoji.values() ?? [])])), ...categories]);
    } else {
      const own = customChoices(custom?.like(query.replace(/\s+/g, '_'), FOUND_MAX) ?? []);
      this.grid.show([titled('found', [...own, ...choices(searchEmoji(query).slice(0, FOUND_MAX))])]);
    }
    const isEmpty = this.grid.sections.length === 0;
    say(this.status, this.isLoading ? t('loading') : EMOJI.size === 0 ? t('emoji.failed') : isEmpty ? t('emoji.none') : '');
    this.preview(query === '' ? undefined : this.grid.sections[0]?.choices[0]);
    this.markCategory();
  }

  /** @param {import('../messages/emoji_grid.js').Choice} [choice] */
  preview(choice) {
    this.caption.replaceChildren(...(choice ? [h('b', {}, choice.label), h('small', { class: 'muted' }, choice.shortcode ? `:${choice.shortcode}:` : '')] : []));
  }

  async onKey(event) {
    if (event.isComposing || event.keyCode === 229) return;
    if (event.key === 'ArrowDown') {
      event.preventDefault();
      this.grid.button(0, 0)?.focus();
    } else if (event.key === 'Enter') {
      event.preventDefault();
      // A fast typist may be ahead of the data.
      if (this.isLoading) await this.loaded;
      if (this.query !== '' && this.element.matches(':popover-open')) this.grid.button(0, 0)?.click();
    }
  }

  pick(sign) {
    use(sign);
    this.element.hidePopover();
    this.onTake(sign);
  }
}

/** @param {string} sign an emoji, or `:name:` for a custom one @returns {import('../messages/emoji_grid.js').Choice} */
function choiceOf(sign) {
  const emoji = emojiOf(sign);
  if (emoji) return { sign, label: emojiLabel(emoji), shortcode: emoji.names[0] };
  const name = sign.replaceAll(':', '');
  return { sign, label: name, shortcode: name === sign ? undefined : name };
}
