// What one can do with a message. The buttons stand at the end of its line while one points at it, or has come to it by
// the keyboard; there is one set of them, whatever the length of the history.

import { h, iconButton } from '../dom.js';
import { wholeTime } from '../text.js';
import { t } from '../words.js';
import { openActionSheet, openReactions, quickReactions } from '../messages/action_sheet.js';
import { openPicker } from './picker.js';
import { menu } from './popover.js';
import { isTouchScreen, onLongPress } from '../ui/touch.js';

const QUICK_REACTIONS = 3;

/** @typedef {{message: any, is_mine: boolean}} Row */

export class Actions {
  /**
   * @param {any} list its lines are messages, which know their `row`
   * @param {Record<string, (message: any, is_mine: boolean) => void>} on
   * @param {() => {may_remove: boolean, may_write: boolean, may_start: boolean, may_remind: boolean, may_act: boolean, follows: (message: any) => boolean, saved: Set<string>, is_thread?: boolean}} rights
   * @param {() => import('../people.js').People} people
   */
  constructor(list, on, rights, people) {
    this.people = people;
    this.on = on;
    this.rights = rights;
    /** The line that they stand at. @type {any} */
    this.at = null;
    this.element = h('div', { class: 'actions', role: 'toolbar', 'aria-label': t('message.actions') });
    const move = ({ target }) => this.move(target.closest('.message'));
    list.addEventListener('focusin', (event) => (!isTouchScreen() || event.target.matches(':focus-visible')) && move(event));
    list.addEventListener('pointerover', (event) => (!isTouchScreen() || event.pointerType === 'mouse') && move(event));
    onLongPress(list, (target) => this.openSheet(target.closest('.message'), target.closest('.reaction') !== null));
  }

  /** @param {any} line @param {boolean} is_on_reaction */
  openSheet(line, is_on_reaction) {
    const { message, is_mine } = line?.row ?? {};
    if (!message || message.deleted) return;
    const called = (name) => this.people().called(name);
    if (is_on_reaction) return openReactions(message, called);
    const { may_write, may_act, is_thread } = this.rights();
    const first = (name, text = `message.${name}`) => ({ sign: name, text: t(text), testid: name, act: () => this.on[name](message, is_mine) });
    const opens_thread = may_write && may_act && !is_thread;
    const items = [may_write && first('reply', opens_thread ? 'message.reply.thread' : undefined), first(is_mine ? 'edit' : 'link'), ...this.items(message, is_mine)];
    const shown = items.filter((item) => item && !(opens_thread && item.testid === 'thread'));
    openActionSheet(line, shown, may_act ? (emoji) => this.on.react(message, emoji) : null, called);
  }

  /** @param {any} line */
  move(line) {
    // Its menu is open.
    if (this.element.querySelector('[aria-expanded]')) return;
    if (line !== null && line !== this.at) this.place(line);
  }

  /** Puts them where they belong, after the line was made anew. */
  place(line) {
    this.at = line;
    const { message, is_mine } = line.row;
    const stamp = line.querySelector('.stamp');
    if (stamp) stamp.title = wholeTime(new Date(stamp.dateTime)) + (message?.imported ? `\n${t('import.explanation')}` : '');
    if (!message || message.deleted) {
      this.element.remove();
      return;
    }
    this.element.replaceChildren(...this.buttons(message, is_mine));
    line.querySelector('.body').after(h('div', { class: 'side' }, this.element));
  }

  /** Chooses an emoji for the message that one has come to. */
  react() {
    this.element.querySelector('[data-testid="react"]')?.click();
  }

  /** The line has another content. */
  renewed(line) {
    if (line === this.at) this.place(line);
  }

  buttons(message, is_mine) {
    const button = (sign, name, act) => iconButton(sign, t(`message.${name}`), { 'data-testid': name, onclick: () => act(message, is_mine) });
    const more = button('more', 'more', () => menu(more, t('message.more'), this.items(message, is_mine)));
    more.setAttribute('aria-haspopup', 'menu');
    const react = this.rights().may_act && button('smile', 'react', () => openPicker(react, (emoji) => this.on.react(message, emoji)));
    return [
      ...(react ? quickReactions((emoji) => this.on.react(message, emoji)).slice(0, QUICK_REACTIONS) : []),
      this.rights().may_write && button('reply', 'reply', this.on.reply),
      react,
      is_mine ? button('edit', 'edit', this.on.edit) : button('link', 'link', this.on.link),
      more,
    ].filter(Boolean);
  }

  /** What is done seldom. */
  items(message, is_mine) {
    const item = (sign, name, text, act) => ({ sign, text, testid: name, act: () => act(message, is_mine) });
    // An item does what its text says, even if the state changes while the menu is open.
    const toggle = (sign, name, is_on, [on, off]) => item(sign, name, t(is_on ? off : on), () => this.on[name](message, !is_on));
    const { saved, is_thread, may_act, may_start, may_remind, follows } = this.rights();
    const talk = [
      may_act && !is_thread && item('thread', 'thread', t('message.thread'), this.on.thread),
      may_start && may_act && !is_thread && item('reply', 'quote-reply', t('message.quote'), this.on.quote),
      may_act && toggle('bell', 'follow', follows(message), ['thread.follow', 'thread.unfollow']),
      may_act && !is_mine && item('unread', 'unread-again', t('message.unread'), this.on.unread),
      may_act && toggle('pin', 'pin', message.pinned, ['message.pin', 'message.unpin']),
      may_act && toggle('save', 'save', saved.has(message.id), ['message.save', 'message.unsave']),
      may_remind && item('clock', 'remind', t('scheduled.remind'), this.on.remind),
    ];
    const removal = is_mine || this.rights().may_remove ? t('message.delete') : t('message.hide');
    return [
      ...talk.filter((one) => one !== false),
      ...(is_mine ? [item('link', 'link', t('message.link'), this.on.link)] : []),
      item('send', 'forward', t('message.forward'), this.on.forward),
      item('copy', 'copy-text', t('message.copy'), this.on.copy),
      item('trash', 'delete', removal, this.on.remove),
    ];
  }
}
