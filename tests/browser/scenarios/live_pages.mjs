// Two users move around at random while others write, with delayed responses and a failover. After each round:
//
// - a live page shows the same as a new one;
// - a view has not moved without input, unless it showed the real end of its conversation;
// - no message has become read that was not on an attended screen, unless its reader has skipped it;
// - a list that was read to its end has no badge;
// - links and Back have moved the view, and a reload has kept what was marked unread.
//
// `HOLDFAST_SEED` chooses another sequence, and `HOLDFAST_ROUNDS` its length.

import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";

import { blur, comeBack, walkAway, watchEyes } from "../stage/attention.mjs";
import { times } from "../stage/crowd.mjs";
import { boxHolds, isOnScreen, navigate } from "../stage/screen.mjs";
import { eventually, pause } from "../stage/wait.mjs";

const SEED = Number(process.env.HOLDFAST_SEED ?? 1);
const ROUNDS = Number(process.env.HOLDFAST_ROUNDS ?? 19);
const CHANNELS = ["large", "small"];
/** Nodes coalesce the reactions in a channel of more than 100 members. */
const BYSTANDERS = 100;
/** More than two pages. */
const BURST = 120;
const DELAY_MAX_MS = 200;
/** A page that moves by itself does so within this time. */
const WATCH_MS = 300;
/** Longer than a page takes to send a read marker. */
const MARKER_MS = 700;
const WIDTHS = [1_280, 1_000, 800];
const EMOJI = ["\u{1f44d}", "\u{1f389}"];

let state = SEED * 7_919;
const below = (limit) => ((state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0) >>> 12) % limit;
const pick = (items) => items[below(items.length)];

/** Returns the items one by one in a random order, again and again, so that a short run has them all. */
function deck(items) {
  let rest = [];
  return () => (rest = rest.length > 0 ? rest : [...items]).splice(below(rest.length), 1)[0];
}

export async function play(stage) {
  const { director } = stage;
  const writer = await stage.account("writer").register(director.ownerToken);
  for (const name of CHANNELS) await writer.must("POST", "/v1/channels", { name });
  await writer.must("PATCH", "/v1/channels/large", { newcomers: true });
  await times(BYSTANDERS, (number) => stage.account(`person${number}`).register());
  const team = new Team(writer);
  const users = [await User.open(stage, "ann", 1), await User.open(stage, "ben", 2)];
  for (const channel of CHANNELS) await team.reply(channel, await team.post(channel, users[0].api));
  for (const channel of CHANNELS) await team.reply(channel, await team.post(channel, users[1].api));
  stage.nodesMayDie();
  // A read marker may be in flight when its user leaves on another device, and one link leads to a hidden message.
  stage.mayBeRefused(403, 404);
  await writer.must("POST", "/v1/channels", { name: "secret", private: true });

  const failures = [];
  const nextInput = deck(Object.keys(INPUTS));
  for (let round = 1; round <= ROUNDS; round += 1) {
    const [user, input, channel] = [pick(users), nextInput(), pick(CHANNELS)];
    for (const each of users) await each.remember();
    await comeBack(user.person);
    const problem = await INPUTS[input]({ stage, user, team, channel });
    if (round === ROUNDS >> 1) {
      const leader = await writer.leader();
      await director.kill(leader);
      await team.disturb();
      await director.start(leader);
    }
    await team.disturb();
    await pause(WATCH_MS);
    const problems = [
      problem,
      ...(await Promise.all(users.map((each) => each.checkView(team)))),
      await user.compare(stage),
    ];
    failures.push(
      ...problems
        .filter(Boolean)
        .map((problem) => `seed ${SEED}, round ${round}, ${input} by ${user.name}: ${problem}`),
    );
  }
  assert.ok(failures.length === 0, failures.join("\n"));
}

const INPUTS = {
  /** Loading the following page must leave the view where it is. */
  async catchUp({ user, team, channel }) {
    await user.go("#/activity");
    await times(BURST, () => team.post(channel));
    await user.go(`#/c/${channel}`);
    await user.scroll(1e6);
  },
  async scroll({ user, channel }) {
    if (!user.anchor) await user.go(`#/c/${channel}`);
    await user.scroll(pick([-1e6, -700, -200, 300, 900]));
  },
  /** The page has the channel's messages, but gets none of its frames for a while. */
  async leaveAndJoin({ user, team, channel }) {
    await user.readAll();
    await user.go(`#/c/${channel}`);
    if (below(4) > 0) await user.go("#/activity");
    await user.api.must("POST", `/v1/channels/${channel}/leave`);
    for (const change of ["edit", "react", "remove"]) await team[change](channel);
    user.mayHaveRead(channel, (await user.api.must("POST", `/v1/channels/${channel}/join`)).last_seq);
    await user.go(`#/c/${channel}`);
  },
  async unreads({ user, team }) {
    await user.readAll();
    for (const channel of CHANNELS) await times(3, () => team.post(channel));
    await user.go("#/unreads");
    // A new message would make the view load its messages again, and so hide a change that it has missed.
    team.isQuiet = true;
    for (const channel of CHANNELS) await team.react(channel);
  },
  async threads({ user, team, channel }) {
    const root = await team.post(channel, user.api);
    await user.go("#/threads");
    await times(2, () => team.reply(channel, root));
  },
  async thread({ user, team, channel }) {
    const { thread } = await team.reply(channel);
    await navigate(user.person, `#/c/${channel}/${thread}/thread`);
    user.anchor = null;
  },
  /** The changes of this round race with the page's requests. */
  async open({ user, channel }) {
    await navigate(user.person, `#/c/${channel}`);
    user.anchor = null;
  },
  /** Sending skips nothing. */
  async write({ user, team, channel }) {
    await user.go("#/activity");
    await times(BURST, () => team.post(channel));
    await user.go(`#/c/${channel}`);
    await user.send(user.person.at("conversation-pane"));
  },
  async answer({ user, team, channel }) {
    const root = await team.post(channel, user.api);
    await times(40, () => team.reply(channel, root));
    await user.go(`#/c/${channel}/${root.seq}/thread`);
    await user.send(user.person.at("thread"));
  },
  async reload({ user, team, channel }) {
    const { text, seq } = await team.post(channel);
    await user.openAtEnd(channel);
    await user.person.act(text, "unread-again");
    const isUnread = async () => new Map(await user.markers()).get(channel) < seq;
    await eventually("it is marked unread", isUnread);
    await user.addEyes(user.person.page);
    await user.person.page.reload();
    await user.isIdle();
    await pause(MARKER_MS);
    return (await isUnread()) ? null : "a reload has read what was marked unread";
  },
  async links({ user, team, channel }) {
    const { person } = user;
    const word = `needle${team.count}x`;
    const old = await team.writer.send(`#${channel}`, word);
    await times(60, () => team.post(channel));
    const newest = await team.post(channel);
    await user.openAtEnd(channel);
    const problems = [];
    const expect = async (problem, { id }, act) => {
      await act();
      await user.isIdle();
      await pause(WATCH_MS);
      if (!(await isOnScreen(person.at("messages").locator(`.message[data-id="${id}"]`)))) problems.push(problem);
    };
    await person.page.keyboard.press("Control+Shift+F");
    await person.at("search-input").fill(word);
    await person.page.keyboard.press("Enter");
    const hit = () => person.at("search-hit").filter({ hasText: word }).click();
    await expect("a hit is not shown", old, hit);
    await user.scroll(900);
    await expect("the same hit is not shown again", old, hit);
    await expect("Back does not return to the end", newest, () => person.page.goBack());
    await person.at("search-close").click();
    await user.openAtEnd(channel);
    const hidden = await team.writer.send("#secret", "hidden");
    await expect("a link to a hidden message leaves the place", newest, () => user.go(`#/m/${hidden.id}`));
    return problems.join(", ");
  },
  /** The window stays open, and its user is in another one or gone. */
  async away({ user, team, channel }) {
    await user.openAtEnd(channel);
    await pick([blur, walkAway])(user.person);
    await times(pick([2, 40]), () => team.post(channel));
    user.anchor = null;
  },
  /** A thread, a panel or a dialog covers the channel while more than a screen arrives. */
  async cover({ user, team, channel }) {
    const { page } = user.person;
    const { seq } = await team.post(channel);
    await user.openAtEnd(channel);
    await page.setViewportSize({ width: 700, height: 800 });
    await pick([
      () => user.go(`#/c/${channel}/${seq}/thread`),
      () => page.keyboard.press("Control+Shift+F"),
      () => page.keyboard.press("Control+/"),
    ])();
    await times(40, () => team.post(channel));
    await pause(WATCH_MS);
    await page.keyboard.press("Escape");
    await user.isIdle();
    await page.setViewportSize({ width: WIDTHS[0], height: 800 });
    user.anchor = null;
  },
  /** The user's reply from another device, or a scheduled one, reads nothing. */
  async longThread({ user, team, channel }) {
    const root = await team.post(channel, user.api);
    await times(40, () => team.reply(channel, root));
    await team.post(channel, user.api, { reply_to: root.id, thread_only: true });
    await user.go(`#/c/${channel}/${root.seq}/thread`);
  },
  async jump({ user, team, channel }) {
    await user.go("#/activity");
    await times(75, () => team.post(channel));
    await user.go(`#/c/${channel}/${team.lastSeq(channel) - below(20)}`);
  },
  async resize({ user, team, channel }) {
    await user.scrollBack(team, channel);
    await user.person.page.setViewportSize({
      width: pick(WIDTHS.filter((width) => width !== user.person.page.viewportSize().width)),
      height: 800,
    });
  },
  async back({ user, team, channel }) {
    await user.scrollBack(team, channel);
    const { anchor } = user;
    await user.go(pick(["#/activity", "#/d/writer"]));
    await user.person.page.goBack();
    user.anchor = anchor;
  },
  async secondTab({ stage, user, channel }) {
    await user.go(`#/c/${channel}`);
    const tab = await stage.tab(user.person.page.context(), user.node, "assets/icon.svg");
    await tab.page.addInitScript(watchEyes);
    await tab.page.goto(`${tab.url}/#/c/${channel}`);
    let problem = null;
    for (const [writing, other, text] of [
      [tab, user.person, "a draft"],
      [user.person, tab, ""],
    ]) {
      await writing.at("composer").fill(text);
      await boxHolds(other, text).catch(({ message }) => (problem = message));
    }
    await blur(tab);
    await user.addEyes(tab.page);
    await tab.page.close();
    stage.people.pop();
    return problem;
  },
  async readToEnd({ user, team, channel }) {
    const root = await team.post(channel, user.api);
    await times(20, () => team.reply(channel, root));
    await user.go("#/activity");
    await user.go(`#/c/${channel}/${root.seq}/thread`);
    await user.person.page.setViewportSize({ width: WIDTHS[0], height: 800 });
    let counts;
    const hasNoBadge = async () => {
      // Whoever is at the end already cannot scroll there, and takes the way up that the page offers.
      await user.person.page.evaluate(() =>
        document
          .querySelectorAll(
            '.stage:has(> [data-testid="jump-newest"][hidden]) > [data-testid="jump-unread"]:not([hidden])',
          )
          .forEach((it) => it.click()),
      );
      await user.isIdle();
      await user.person.page.evaluate(() => [false, true].forEach((isThread) => globalThis.eyes.look(isThread, 1e6)));
      await user.isIdle();
      const thread = (await user.api.must("GET", "/v1/threads?messages=false")).items.find(({ id }) => id === root.id);
      counts = `${await user.person.row(`#${channel}`).getAttribute("data-unread")} and ${thread.unread}`;
      return counts === "0 and 0";
    };
    return eventually("the badges are gone", hasNoBadge).then(
      () => null,
      () => `the channel and its thread keep ${counts} unread`,
    );
  },
};

/** The others, who change the latest messages. */
class Team {
  constructor(writer) {
    Object.assign(this, { writer, count: 0, isQuiet: false, messages: new Map(CHANNELS.map((name) => [name, []])) });
  }

  async disturb() {
    const kinds = ["post", "reply", "reply", "edit", "react", "pin", "remove"];
    for (let count = this.isQuiet ? 0 : 2 + below(5); count > 0; count -= 1) await this[pick(kinds)](pick(CHANNELS));
    this.isQuiet = false;
  }

  async post(channel, by = this.writer, more = {}) {
    const message = {
      ...(await by.send(
        `#${channel}`,
        `message ${(this.count += 1)}${" that wraps".repeat(this.count % 5 === 0 ? 14 : 0)}`,
        more,
      )),
      by,
    };
    if (by === this.writer) this.messages.get(channel).push(message);
    return message;
  }

  lastSeq(channel) {
    return Math.max(...this.messages.get(channel).map(({ seq }) => seq));
  }

  async target(channel) {
    const messages = this.messages.get(channel);
    return messages.at(-1 - below(Math.min(3, messages.length) || 1)) ?? this.post(channel);
  }

  async reply(channel, root) {
    return this.post(channel, this.writer, {
      reply_to: (root ?? (await this.target(channel))).id,
      thread_only: below(4) > 0,
    });
  }

  async change(channel, method, path, body) {
    return this.writer.must(method, `/v1/messages/${(await this.target(channel)).id}${path}`, body);
  }

  edit(channel) {
    return this.change(channel, "PATCH", "", { text: `edit ${(this.count += 1)}${"\nmore".repeat(below(3))}` });
  }

  react(channel) {
    return this.change(channel, below(4) > 0 ? "PUT" : "DELETE", `/reactions/${encodeURIComponent(pick(EMOJI))}`);
  }

  pin(channel) {
    return this.change(channel, pick(["PUT", "DELETE"]), "/pin");
  }

  async remove(channel) {
    const { id } = await this.change(channel, "DELETE", "");
    this.messages.set(
      channel,
      this.messages.get(channel).filter((message) => message.id !== id),
    );
  }
}

class User {
  static async open(stage, name, node) {
    const api = await stage.account(name).register();
    await api.must("POST", "/v1/channels/small/join");
    const person = await stage.person(node);
    await person.page.addInitScript(watchPage, { seed: SEED + node, delayMaxMs: DELAY_MAX_MS });
    await person.page.addInitScript(watchEyes);
    await person.page.reload();
    await person.signIn(name, stage.director.password);
    return Object.assign(new User(), { name, node, api, person, read: new Map(), seen: new Set(), anchor: null });
  }

  /** Marks everything as read on another device. */
  async readAll() {
    await this.api.must("POST", "/v1/read-all");
    for (const [channel, upto] of await this.markers())
      for (const key of [channel, `${channel} threads`]) this.mayHaveRead(key, upto);
  }

  mayHaveRead(channel, upto) {
    this.read.set(channel, Math.max(upto, this.read.get(channel) ?? 0));
  }

  async markers() {
    return (await this.api.must("GET", "/v1/conversations")).items.map(({ conversation, read_upto }) => [
      conversation.slice(1),
      read_upto,
    ]);
  }

  isIdle() {
    return eventually(`${this.name}'s page is idle`, () =>
      this.person.page.evaluate(() => globalThis.watched.isIdle()),
    );
  }

  async go(hash) {
    await navigate(this.person, hash);
    await this.isIdle();
    this.anchor = null;
  }

  async send(pane) {
    const text = `from the page ${below(1_000_000)}`;
    await pane.getByTestId("composer").first().fill(text);
    await this.person.page.keyboard.press("Enter");
    await this.person.seesSent(text);
    await pause(MARKER_MS);
    this.anchor = null;
  }

  async openAtEnd(channel) {
    await this.go("#/activity");
    await this.readAll();
    await this.person.unread(`#${channel}`, 0);
    await this.go(`#/c/${channel}`);
  }

  async scrollBack(team, channel) {
    await times(40, () => team.post(channel));
    await this.openAtEnd(channel);
    await this.scroll(-600);
    await this.remember();
  }

  /** Adds what a page has recorded. */
  async addEyes(page) {
    const { seen, skipped } = await page.evaluate(() => ({
      seen: globalThis.eyes.seen,
      skipped: globalThis.eyes.skipped,
    }));
    for (const [key, seqs] of Object.entries(seen)) for (const seq of Object.keys(seqs)) this.seen.add(`${key} ${seq}`);
    for (const [key, upto] of Object.entries(skipped)) this.mayHaveRead(key, upto);
  }

  /** Returns a message that has become read although it was neither seen nor skipped. */
  async findUnseen(team) {
    const [markers, threads] = [
      new Map(await this.markers()),
      (await this.api.must("GET", "/v1/threads?messages=false")).items,
    ];
    await this.addEyes(this.person.page);
    for (const [channel, messages] of team.messages) {
      for (const { seq, thread, thread_only } of messages) {
        const inThread = threads.find((it) => it.conversation === `#${channel}` && it.seq === thread)?.read_upto;
        for (const [key, marker] of [
          [channel, thread_only ? 0 : markers.get(channel)],
          [`${channel} threads`, inThread],
        ]) {
          if (seq <= marker && seq > (this.read.get(key) ?? 0) && !this.seen.has(`${key} ${seq}`))
            return (this.mayHaveRead(key, marker), `${key} ${seq}`);
        }
      }
    }
    return null;
  }

  /** Records the rows in view, after scrolling by `by` pixels. */
  async scroll(by) {
    await this.isIdle();
    const anchor = await this.person.page.evaluate((pixels) => globalThis.eyes.look(false, pixels), by);
    const last =
      anchor && (await this.api.must("GET", `/v1/channels/${anchor.channel}/messages?limit=1&collapsed=true`)).items[0];
    this.anchor = anchor && { ...anchor, isAtEnd: anchor.rows.some(({ seq }) => seq >= last.seq) };
  }

  remember() {
    return this.scroll(0);
  }

  async checkView(team) {
    await this.isIdle();
    const unseen = await this.findUnseen(team);
    if (unseen) return `${this.name} has read ${unseen} without seeing it`;
    const now = await this.person.page.evaluate(() => globalThis.eyes.look());
    if (!this.anchor || this.anchor.isAtEnd) return null;
    // Rows change their heights, so the view has moved only if every row has.
    const isInPlace = (row) =>
      now?.rows.some(
        ({ seq, top, bottom }) =>
          seq === row.seq && Math.min(Math.abs(top - row.top), Math.abs(bottom - row.bottom)) <= 2,
      );
    return this.anchor.rows.some(isInPlace)
      ? null
      : `${this.name}'s view has moved from ${JSON.stringify(this.anchor.rows[0])} to ${JSON.stringify(now?.rows[0])}`;
  }

  async compare(stage) {
    const { page } = this.person;
    const { hash } = new URL(page.url());
    const isThread = hash.endsWith("/thread");
    const view = await page.evaluate((isThread) => globalThis.eyes.look(isThread), isThread);
    const fresh = await stage.tab(page.context(), this.node, "assets/icon.svg");
    await fresh.page.addInitScript(markNothingAsRead);
    await fresh.page.goto(
      `${fresh.url}/${view?.rows.length > 0 ? `${isThread ? hash : `#/c/${view.channel}`}/${view.rows[view.rows.length >> 1].seq}` : hash}`,
    );
    await fresh.isIn(this.name);
    const seqs = view?.rows.map(({ seq }) => seq) ?? null;
    const both = async () => {
      const [live, expected] = await Promise.all(
        [page, fresh.page].map((it) =>
          it.evaluate(shown, { seqs, parent: isThread ? ".thread" : ".main > :not([hidden])" }),
        ),
      );
      // The Threads view also keeps the replies that have been read since it opened.
      return [
        hash === "#/threads" && expected.length > 0 ? live.filter((row) => expected.includes(row)) : live,
        expected,
      ];
    };
    let pages;
    await eventually("both show the same", async () => isDeepStrictEqual(...(pages = await both()))).catch(() => {});
    await fresh.page.close();
    stage.people.pop();
    const [live, expected] = pages.map((rows, index) => rows.filter((row) => !pages[1 - index].includes(row)));
    return isDeepStrictEqual(...pages) ? null : `${hash} shows ${live}, and a new page ${expected}`;
  }
}

/** Runs in the page. A route would miss the request that a page sends as it closes. */
function markNothingAsRead() {
  const { fetch } = globalThis;
  globalThis.fetch = async (url, options) =>
    url.endsWith("/read") ? new Response(null, { status: 204 }) : fetch(url, options);
}

/** Runs in the page: what each message shows. */
function shown({ seqs, parent }) {
  const rows = [...document.querySelectorAll(`${parent} .message`)].filter(
    ({ dataset }) => seqs?.includes(Number(dataset.seq)) ?? true,
  );
  // Unreads and Threads keep their cards in the order in which they appeared.
  const cardOf = (row) => row.closest(".card")?.dataset.conversation ?? row.closest(".card")?.dataset.id ?? "";
  rows.sort((one, other) => cardOf(one).localeCompare(cardOf(other)));
  const part = (row, testid) => row.querySelector(`[data-testid="${testid}"]`);
  const reactions = (row) =>
    [...row.querySelectorAll(".reaction")].map(({ dataset }) => dataset.emoji + dataset.count).sort();
  return rows.map((row) =>
    JSON.stringify([
      row.dataset.id,
      part(row, "message-text").textContent,
      row.dataset.edited,
      part(row, "pinned") !== null,
      part(row, "replies")?.dataset.count,
      reactions(row),
    ]),
  );
}

/** Runs in the page: delays its responses. */
function watchPage({ seed, delayMaxMs }) {
  let [state, running] = [seed, 0];
  const { fetch } = globalThis;
  globalThis.fetch = async (url, options) => {
    const isCounted = /\/v1\/(channels|conversations|messages|threads)/.test(url);
    running += Number(isCounted);
    try {
      const response = await fetch(url, options);
      const body = await response.arrayBuffer();
      await new Promise((resolve) =>
        setTimeout(resolve, ((state = (state * 75 + 74) % 65_537) % 4) * (delayMaxMs / 3)),
      );
      return new Response(body.byteLength > 0 ? body : null, response);
    } finally {
      running -= Number(isCounted);
    }
  };
  const isIdleNow = () =>
    running === 0 &&
    !document.querySelector('[aria-busy="true"]') &&
    document.querySelector('[data-testid="banner"][data-state="connected"]');
  const isIdle = async () => {
    for (let frames = 0; frames < 4; frames += 1)
      if (!(await new Promise(requestAnimationFrame).then(isIdleNow))) return false;
    return true;
  };
  globalThis.watched = { isIdle };
}
