// What stands beside the list when nothing is open; to whoever is new it shows how to begin.

import { h, say, show } from '../dom.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { openFinder } from './finder.js';
import { openInvite } from './invite.js';
import { openHelp } from './keys.js';
import { openChannelDialog } from '../channels/new_channel.js';
import { openNextSteps, startButton } from '../admin/onboarding.js';
import { SET_UP, openSetup } from '../admin/setup.js';
import { shortcut } from '../ui/shortcut.js';

export class Start {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.beginnings = new Beginnings(app);
    this.title = h('h1', {});
    this.text = h('p', { class: 'muted' });
    const [before, after] = t('start.keys', { keys: '\n' }).split('\n');
    this.element = h(
      'section',
      { class: 'welcome', 'aria-label': t('start.label') },
      this.title,
      this.text,
      this.beginnings.element,
      h('p', { class: 'muted' }, before, h('kbd', {}, shortcut('Ctrl')), ' + ', h('kbd', {}, 'K'), after),
      h('button', { type: 'button', class: 'link', 'data-testid': 'open-keys', onclick: openHelp }, t('keys.title')),
    );
  }

  update() {
    const { store, team } = this.app;
    const state = store.list().length === 0 ? 'start.empty' : 'start.open';
    const lacksChannel = team.is_guest && this.app.listing.is_loaded && !store.list().some(({ label }) => label.startsWith('#'));
    say(this.title, t(state, { team: visible(team.name) }));
    say(this.text, t(lacksChannel ? 'guest.no_channels' : `${state}.text`));
    this.beginnings.update();
  }

  hidden() {}
}

/** The ways to a first conversation. */
export class Beginnings {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.setup = startButton('setup', 'crown', () => openSetup(app));
    this.invite = startButton('invite', 'people', () => openInvite(app));
    this.next = startButton('next', 'list', () => openNextSteps(app));
    this.create = startButton('channel', 'plus', () => openChannelDialog(app));
    this.browse = startButton('browse', 'hash', () => (location.hash = '#/channels'));
    this.element = h(
      'div',
      { class: 'beginnings' },
      this.setup,
      this.invite,
      this.next,
      this.create,
      startButton('person', 'person', () => openFinder(app, '@')),
      this.browse,
    );
  }

  /** Only who may invite is shown that way. */
  update() {
    const { team, kept } = this.app;
    show(this.setup, team.role === 'owner' && kept.is_there && !kept.items.has(SET_UP));
    show(this.invite, team.is_mine);
    for (const button of [this.create, this.browse]) show(button, !team.is_guest);
    show(this.next, team.role === 'owner' && kept.items.has(SET_UP));
  }
}
