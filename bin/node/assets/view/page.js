// The frame of the page: the screen for whoever is not signed in, or the list of conversations
// beside what is open.

import { h, set, show } from '../dom.js';
import { visible } from '../text.js';
import { totals } from '../unread/unread.js';
import { AccountNotices } from '../account/account_notices.js';
import { AccountView } from './account.js';
import { ActivityView } from '../activity/activity_view.js';
import { ApproveView } from '../sign_in/approve.js';
import { showBadge } from './badge.js';
import { Banner } from './banner.js';
import { ChannelsView } from './channels.js';
import { openClaimed } from '../import/claim.js';
import { ClusterView } from './cluster.js';
import { ConversationView } from './conversation.js';
import { closeAll } from './dialogs.js';
import { DirectView } from '../channels/direct_view.js';
import { DraftsView } from '../composer/drafts_view.js';
import { MailLinkDialog } from '../email/email_view.js';
import { beginFaces } from './faces.js';
import { showIncomingCalls } from '../calls/incoming_call.js';
import { globalKey } from './keys.js';
import { ListPanel } from '../ui/list_panel.js';
import { ArrivalBanner, TabBar } from '../navigation/phone_navigation.js';
import { showPresence } from '../people/presence_view.js';
import { announceElsewhere } from '../commands/private_reply.js';
import { openClickedProfile } from '../people/profile_card.js';
import { ScheduledView } from '../scheduled/scheduled_view.js';
import { SearchPanel } from '../search/search_panel.js';
import { openSetup } from '../admin/setup.js';
import { Sidebar } from './sidebar.js';
import { SignView } from './sign.js';
import { Start } from './start.js';
import { TeamView } from './team.js';
import { ThreadsView } from '../threads/threads_view.js';
import { Toasts } from './toasts.js';
import { UnreadsView } from '../unread/unreads_view.js';

const PRODUCT = 'Holdfast';
const ANNOUNCED_MS = 5_000;

export class Page {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.ends = [beginFaces(app)];
    this.sign = new SignView(app);
    this.mail_link = new MailLinkDialog(app);
    this.banner = new Banner(app);
    this.accountNotices = new AccountNotices(app);
    this.sidebar = new Sidebar(app);
    this.toasts = new Toasts(app);
    this.tabs = new TabBar(app);
    this.arrival = new ArrivalBanner(app);
    app.notices.onArrival = (message, title, text) => this.arrival.open(message, title, text);
    this.views = {
      list: new Start(app),
      conversation: new ConversationView(app),
      cluster: new ClusterView(app),
      account: new AccountView(app),
      channels: new ChannelsView(app),
      team: new TeamView(app),
      threads: new ThreadsView(app),
      activity: new ActivityView(app),
      scheduled: new ScheduledView(app),
      drafts: new DraftsView(app),
      unreads: new UnreadsView(app),
      dms: new DirectView(app),
      approve: new ApproveView(app),
    };
    this.main = h('div', { class: 'main' }, ...Object.values(this.views).map((view) => view.element));
    this.panels = [(app.searchPanel = new SearchPanel(app)), (app.listPanel = new ListPanel(app))];
    const top = h('div', { class: 'frame-top' }, this.banner.frame, this.accountNotices.resets, this.accountNotices.address);
    this.frame = h('main', { class: 'frame' }, top, this.sidebar.element, this.main, ...this.panels.map(({ element }) => element), this.tabs.element);
    // New messages, for whoever has the page read out.
    const told = h('div', { class: 'unseen', 'aria-live': 'polite', 'data-testid': 'told' });
    this.told = told;
    app.notices.onSay = (text) => {
      const line = h('p', {}, text);
      told.replaceChildren(line);
      // Once it has been read out, it must not outlive its message.
      setTimeout(() => line.remove(), ANNOUNCED_MS);
    };
    this.element = h('div', { class: 'page' }, this.sign.element, this.frame, this.arrival.element, this.toasts.element, told);
    this.ends.push(app.watch(() => this.update()), showPresence(app), showIncomingCalls(app, this.element), app.onFrame((frame) => this.receive(frame)));
    app.entry.onSetup = () => openSetup(app);
    app.entry.onClaimed = () => openClaimed(app);
    const key = (event) => globalKey(event, app, this.sidebar, this.views.conversation);
    const click = (event) => openClickedProfile(app, event);
    document.addEventListener('keydown', key);
    document.addEventListener('click', click, true);
    this.ends.push(() => document.removeEventListener('keydown', key), () => document.removeEventListener('click', click, true));
    this.update();
  }

  receive(frame) {
    const { conversation, threads, activity, unreads } = this.views;
    for (const view of [threads, activity, unreads, this.arrival, this.app.listPanel]) view.receive(frame);
    if (frame.type === 'ephemeral') announceElsewhere(this.app, frame);
    for (const { composer } of [conversation, conversation.thread, threads, unreads.reply]) {
      if (frame.type === 'renamed') composer.rename(frame.conversation, frame.label);
      if (frame.type === 'discarded') composer.discard(frame.conversation);
      if (frame.type === 'drafts') composer.follow(frame.keys);
    }
  }

  /** Makes room for another page. */
  remove() {
    closeAll();
    for (const view of Object.values(this.views)) view.hidden();
    for (const panel of this.panels) panel.forget();
    for (const end of this.ends) end();
    this.element.remove();
  }

  update() {
    const { app } = this;
    const is_main = app.screen === 'main';
    show(this.sign.element, !is_main);
    show(this.frame, is_main);
    set(this.frame, 'data-testid', is_main ? 'app' : null);
    set(this.frame, 'data-user', app.store.me?.name);
    set(this.frame, 'data-view', app.route.view);
    this.toasts.update();
    this.sign.update();
    const was_main = this.is_main;
    this.is_main = is_main;
    if (was_main && !is_main) this.forget();
    this.mail_link.update();
    this.accountNotices.update();
    if (!is_main) return;
    this.banner.update();
    this.sidebar.follow(app.route.label);
    this.tabs.update();
    this.arrival.update();
    this.views.conversation.back.remember(app.route.view);
    for (const panel of this.panels) panel.update();
    for (const [name, view] of Object.entries(this.views)) {
      show(view.element, name === app.route.view);
      if (name === app.route.view) view.update();
      else view.hidden();
    }
    // The conversation has marked what is in sight as read by now, so its row does not change twice for each message.
    this.sidebar.update();
    const { unread, urgent } = totals(app);
    showBadge(visible(app.team.name) || PRODUCT, unread, urgent);
  }

  /** Nothing of whoever was here is left for the next. */
  forget() {
    closeAll();
    for (const popover of document.querySelectorAll('.popover, .popover-region')) popover.remove();
    for (const view of Object.values(this.views)) view.forget?.();
    for (const panel of this.panels) panel.forget();
    this.sidebar.update();
    this.told.replaceChildren();
    this.arrival.close();
    showBadge(PRODUCT, 0, 0);
  }
}
