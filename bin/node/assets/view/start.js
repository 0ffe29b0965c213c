// What stands beside the list when nothing is open; to whoever is new it shows how to begin.

import { h, icon, say, show } from '../dom.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { openChannelDialog } from './dialogs.js';
import { openFinder } from './finder.js';
import { openInvite } from './invite.js';
import { openHelp } from './keys.js';

/** Under this name the cluster keeps that the owner has said who may join. */
const ANSWERED = 'joining';

export class Start {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.beginnings = new Beginnings(app);
    this.joining = new Joining(app);
    this.title = h('h1', {});
    this.text = h('p', { class: 'muted' });
    const [before, after] = t('start.keys', { keys: '\n' }).split('\n');
    this.element = h(
      'section',
      { class: 'welcome', 'aria-label': t('start.label') },
      this.title,
      this.text,
      this.joining.element,
      this.beginnings.element,
      h('p', { class: 'muted' }, before, h('kbd', {}, 'Ctrl'), ' + ', h('kbd', {}, 'K'), after),
      h('button', { type: 'button', class: 'link', 'data-testid': 'open-keys', onclick: openHelp }, t('keys.title')),
    );
  }

  update() {
    const { store, pulse } = this.app;
    const state = store.list().length === 0 ? 'start.empty' : 'start.open';
    say(this.title, t(state, { team: visible(pulse.cluster?.cluster ?? '') }));
    say(this.text, t(`${state}.text`));
    this.joining.update();
    this.beginnings.update();
  }

  hidden() {}
}

/** Asks a new team's owner, before anything else, who may join. */
class Joining {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    const ways = ['invite', 'open', 'closed'].map((one) => {
      const told = h('span', {}, h('b', {}, t(`rules.${one}`)), h('small', { class: 'muted' }, t(`rules.${one}.text`)));
      return h('button', { type: 'button', class: 'beginning', 'data-testid': `join-${one}`, onclick: () => this.choose(one) }, told);
    });
    this.element = h('div', { class: 'beginnings', role: 'group', 'aria-label': t('account.joining'), 'data-testid': 'who-joins' }, h('b', {}, t('account.joining')), ...ways);
  }

  async choose(registration) {
    try {
      await this.app.team.set({ registration });
      await this.app.kept.set(ANSWERED, '1');
    } catch (error) {
      this.app.toast(error);
    }
  }

  update() {
    const { team, kept } = this.app;
    show(this.element, team.is_there && team.role === 'owner' && kept.is_there && !kept.items.has(ANSWERED));
  }
}

/** The ways to a first conversation. */
export class Beginnings {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.invite = way('invite', 'people', () => openInvite(app));
    this.element = h(
      'div',
      { class: 'beginnings' },
      this.invite,
      way('channel', 'plus', () => openChannelDialog(app)),
      way('person', 'person', () => openFinder(app, '@')),
      way('browse', 'hash', () => (location.hash = '#/channels')),
    );
  }

  /** Only who may invite is shown that way. */
  update() {
    show(this.invite, this.app.team.is_mine);
  }
}

function way(name, sign, act) {
  return h(
    'button',
    { type: 'button', class: 'beginning', 'data-testid': `start-${name}`, onclick: act },
    icon(sign, 22),
    h('span', {}, h('b', {}, t(`start.${name}`)), h('small', { class: 'muted' }, t(`start.${name}.text`))),
  );
}
