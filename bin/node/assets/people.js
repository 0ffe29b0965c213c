// How people call themselves and what they are up to, as far as this page has heard. An account is known
// by its name; what it is called is for people's eyes.

export class People {
  constructor() {
    /** By the accounts' names. @type {Map<string, {display_name?: string, status?: string, status_until?: string, picture?: string, role?: string, suspended?: boolean, bot?: boolean, manager?: string, until?: string, job_title?: string, time_zone?: string, guest?: boolean}>} */
    this.known = new Map();
    /** Whether every account is in `known`. */
    this.is_complete = false;
    /** The display names in a snapshot, which stand in until the accounts are loaded. @type {Map<string, string>} */
    this.remembered = new Map();
  }

  /** An account, as nodes tell of it. */
  learn({ name, display_name, status, status_until, picture, role, suspended, deleted, bot, manager, paused_until, until, job_title, time_zone }) {
    if (deleted) this.known.delete(name);
    else this.known.set(name, { display_name, status, status_until, picture, role, suspended, ...(paused_until && { paused_until }), ...(until && { until }), ...(job_title && { job_title }), ...(time_zone && { time_zone }), ...(bot && { bot, manager }) });
  }

  /** Replaces the list of accounts. The others keep their display names, for the messages that they wrote. */
  replace(accounts) {
    for (const [name, { display_name, bot }] of this.known) this.known.set(name, { display_name, bot, guest: this.isGuest(name) });
    for (const account of accounts) this.learn(account);
  }

  /** Forgets the listed names that a complete list no longer has. @param {string[]} before those known at its request */
  dropFormerNames(before, accounts) {
    const current = new Set(accounts.map(({ name }) => name));
    for (const name of before) if (this.isListed(name) && !current.has(name)) this.known.delete(name);
  }

  /** Messages tell how their authors are called now. */
  hear(messages) {
    for (const { author, author_name, sender_name, deleted, bot, guest } of messages) {
      // A deleted message has no `author_name`, even if its author has one.
      if (author && !deleted) this.known.set(author, { ...this.known.get(author), ...(!sender_name && { display_name: author_name }), ...(bot && author !== 'deleted user' && { bot }), ...(guest && { guest }) });
    }
  }

  /** What people call an account. @param {string} name with or without `@` */
  called(name) {
    const bare = name.replace(/^@/, '');
    return (this.known.has(bare) || this.is_complete ? this.known.get(bare)?.display_name : this.remembered.get(bare)) || bare;
  }

  /** @param {string} name with or without `@` */
  isSuspended(name) {
    return this.known.get(name.replace(/^@/, ''))?.suspended === true;
  }

  /** @param {string} name with or without `@` */
  isBot(name) {
    return this.known.get(name.replace(/^@/, ''))?.bot === true;
  }

  /** Whether the account itself was loaded, and not only its messages. @param {string} name with or without `@` */
  isListed(name) {
    return this.known.get(name.replace(/^@/, ''))?.role !== undefined;
  }

  /** @param {string} name with or without `@` */
  isGuest(name) {
    const { role, guest = false } = this.known.get(name.replace(/^@/, '')) ?? {};
    return role === undefined ? guest : role === 'guest';
  }

  /** Where somebody's picture is, if they have one. */
  picture(name) {
    return this.known.get(name.replace(/^@/, ''))?.picture;
  }

  /** Accounts of whom people say something with this text in it. @param {string} text */
  named(text) {
    const wanted = text.toLowerCase();
    const found = [...this.known].filter(([, { display_name }]) => display_name?.toLowerCase().includes(wanted));
    return found.map(([name, { display_name }]) => ({ name, display_name }));
  }

  /** What somebody is up to now; nothing when they do not say. */
  status(name, now_ms) {
    const { status = '', status_until } = this.known.get(name.replace(/^@/, '')) ?? {};
    return status_until !== undefined && Date.parse(status_until) <= now_ms ? '' : status;
  }

  /** The end of a person's pause of notifications, or null. @param {string} name @param {number} now_ms @returns {string | null} */
  pausedUntil(name, now_ms) {
    const until = this.known.get(name)?.paused_until;
    return Date.parse(until) > now_ms ? until : null;
  }
}
