// Looking after people and channels: who comes, who may do what. The nodes judge; what is offered here
// follows their table of rights, so that nobody presses a button in vain.

import { dropIfReplaced } from './channels/deletion.js';
import { onChannel } from './channels/directory.js';
import { hasLevel19 } from './connection/levels.js';
import { loadPages } from './connection/pagination.js';
import { followOwnName } from './account/usernames.js';

const PAGES_MAX = 5;

/** Whether a role administers the team. @param {string | undefined} role */
export function isAdmin(role) {
  return role === 'admin' || role === 'owner';
}

export class Team {
  /** @param {import('./app.js').App} app */
  constructor(app) {
    this.app = app;
    /** What was asked for already. @type {Set<string>} */
    this.asked = new Set();
    /** The name that an owner or admin has set. @type {string | undefined} */
    this.given_name = undefined;
    /** The URL pattern for calls, or empty. */
    this.call_url = '';
    /** Whether a legal hold is on. */
    this.legal_hold = false;
    /** Counts the changes of the user's own account. */
    this.own_version = 0;
    /** Increases whenever the team's settings may have changed. */
    this.settings_version = 0;
  }

  get name() {
    return this.given_name || this.app.pulse.cluster?.cluster || '';
  }

  get role() {
    return this.app.store.me?.role ?? 'member';
  }

  get is_guest() {
    return this.role === 'guest';
  }

  /** Does whoever looks invite people, and see who did what? */
  get is_mine() {
    return this.app.has_session && isAdmin(this.role);
  }

  /** May one suspend this account, or help it to a new password? */
  mayHelp(user) {
    return this.is_mine && !user.deleted && user.name !== this.app.store.me?.name && (this.role === 'owner' || !isAdmin(user.role));
  }

  /** Whether the signed-in user receives password-reset links. An admin can only have them mailed. */
  get receivesResetLinks() {
    return this.role === 'owner' || !hasLevel19(this.app);
  }

  /** Whether the signed-in user can create a claim link for this account. */
  mayIssueClaimLink(user) {
    return this.role === 'owner' && user.unclaimed === true && !user.suspended;
  }

  maySetRole(user) {
    return this.app.has_session && this.role === 'owner' && !user.deleted && !user.bot;
  }

  /** May one change this channel, its members and what others wrote there? */
  mayRun(channel) {
    return this.app.has_session && this.moderates(channel);
  }

  /** Like `mayRun`, but also while a snapshot is shown. */
  moderates(channel) {
    return Boolean(channel) && (channel.runs === true || (!channel.private && isAdmin(this.role)));
  }

  /** Learns of all channels, and how everybody is called: once for a session. */
  meet() {
    const { app } = this;
    this.once('channels', (one) => {
      dropIfReplaced(app, `#${one.name}`, one.id);
      app.channels.set(`#${one.name}`, one);
    });
    app.talk.faces.meet();
    app.followed.start();
    app.activity.start();
    app.pending.start();
    app.scheduled.refresh();
    if (!this.is_guest) this.once('users', (one) => app.people.learn(one));
    else if (!this.asked.has('users')) (this.asked.add('users'), app.guests.loadPeople());
    if (!this.asked.has('saved')) {
      this.asked.add('saved');
      app.talk.allSaved().catch(() => this.asked.delete('saved'));
    }
    if (this.asked.has('kept')) return;
    this.asked.add('kept');
    app.kept.load().then(() => (app.tell(), app.email.savePreferences()), () => this.asked.delete('kept'));
  }

  /** Loads the user's own account, which comes with the team's name. */
  learnMe() {
    const { api, guests, people } = this.app;
    api.get('/v1/me').then((me) => {
      people.learn(me);
      this.given_name = me.team ?? this.given_name;
      this.call_url = me.call_url ?? '';
      this.legal_hold = me.legal_hold === true;
      guests.learnRole(me);
      followOwnName(this.app, me);
      this.app.tell();
    }, () => {});
  }

  /** Loads the channels and users again. */
  reload() {
    for (const kind of ['channels', 'users']) this.asked.delete(kind);
    this.app.people.is_complete = false;
    this.meet();
  }

  async once(kind, learn) {
    if (this.asked.has(kind)) return;
    this.asked.add(kind);
    const before = [...this.app.people.known.keys()];
    try {
      const { items, isComplete } = await loadPages(this.app, `/v1/${kind}`, PAGES_MAX);
      // The user may have signed out meanwhile.
      if (this.app.team !== this) return;
      for (const item of items) learn(item);
      if (kind === 'users') this.app.people.is_complete = isComplete;
      if (kind === 'users' && isComplete) this.app.people.dropFormerNames(before, items);
      this.app.settle();
      this.app.tell();
    } catch {
      this.asked.delete(kind);
    }
  }

  // ---- people --------------------------------------------------------------------------------

  /** @param {{uses: number, expires_in: number, channels: string[], guest?: boolean, until?: string}} asked */
  invite(asked) {
    return this.app.api.post('/v1/admin/invites', asked);
  }

  /** Returns a result for each address, and the skipped rows. @param {{to: string, expires_in: number, channels: string[], guest?: boolean, until?: string}} asked */
  async inviteByEmail(asked) {
    return this.app.api.post('/v1/admin/invites/email', asked);
  }

  async invites() {
    return (await this.app.get('/v1/admin/invites')).items;
  }

  revoke(id) {
    return this.app.api.call('DELETE', `/v1/admin/invites/${id}`);
  }

  /** @param {string} name @param {{role?: string, until?: string, suspended?: boolean, leave_hidden_channels?: boolean}} change */
  change(name, change) {
    return this.app.api.call('PATCH', `/v1/admin/users/${name}`, change);
  }

  /** A link to a new password, that works once. */
  reset(name) {
    return this.app.api.post(`/v1/admin/users/${name}/reset`);
  }

  /** Mails such a link to the user's confirmed address. @param {string} name */
  mailReset(name) {
    return this.app.api.call('POST', `/v1/admin/users/${name}/reset/email`);
  }

  audit(before) {
    return this.app.get(`/v1/admin/audit?limit=50${before ? `&before=${before}` : ''}`);
  }

  settings() {
    return this.app.get('/v1/admin/settings');
  }

  /** What there is of all that has a bound. */
  async usage() {
    return (await this.app.get('/v1/admin/usage')).items;
  }

  set(settings) {
    return this.app.api.call('PATCH', '/v1/admin/settings', settings);
  }

  /** @param {{display_name?: string, status?: string, status_until?: string, time_zone?: string}} profile */
  async introduce(profile) {
    this.app.people.learn(await this.app.api.call('PATCH', '/v1/me', profile));
    this.app.tell();
  }

  // ---- channels ------------------------------------------------------------------------------

  /** @param {string} label @param {{id?: string, name?: string, topic?: string, archived?: boolean, newcomers?: boolean, retention?: string}} change */
  async setChannel(label, change) {
    const channel = await this.app.api.call('PATCH', `/v1/channels/${label.slice(1)}`, change);
    onChannel(this.app, channel);
    this.app.tell();
    return channel;
  }

  /** @param {string} label @param {string | undefined} id the id of the channel that the user was shown */
  async makePrivate(label, id) {
    onChannel(this.app, await this.app.api.post(`/v1/channels/${label.slice(1)}/private`, { id }));
    this.app.tell();
  }

  async putOut(label, user) {
    const departure = await this.app.api.call('DELETE', `/v1/channels/${label.slice(1)}/members/${user}`, { report: true });
    return departure?.invites_changed ?? 0;
  }

  /** Lets somebody run a channel too, or no longer. */
  async letRun(label, user, runs) {
    await this.app.api.call(runs ? 'PUT' : 'DELETE', `/v1/channels/${label.slice(1)}/runners/${user}`);
  }

  /** Deletes a message of somebody else for everyone. */
  async removeForAll(id) {
    await this.app.talk.write('POST', `/v1/messages/${id}/remove`);
  }
}
