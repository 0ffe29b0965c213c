// What a list shows after links, Back, Forward and reloads, against a model of the browser's history.

import assert from "node:assert/strict";
import { test } from "node:test";

import { END, VISITS_MAX, Visits, revisit } from "../../../bin/node/assets/messages/visits.js";

/** A tab with one list. Each entry remembers the place that the user has left it at. */
class Tab {
  entries = [{ state: null, name: "#a" }];
  at = 0;

  constructor() {
    this.reload();
  }

  get entry() {
    return this.entries[this.at];
  }

  get state() {
    return this.entry.state;
  }

  replaceState(state) {
    this.entry.state = structuredClone(state);
  }

  reload() {
    for (const entry of this.entries) entry.place = undefined;
    [this.visits, this.name] = [new Visits(this, "seq"), null];
    this.follow();
  }

  link(name, seq) {
    if (name === this.entry.name && seq === this.entry.seq) revisit(this);
    else this.entries.splice((this.at += 1), Infinity, { state: null, name, seq });
    this.follow();
  }

  /** Does what `Reader` does. */
  follow() {
    const { name, seq } = this.entry;
    const isOpened = name !== this.name;
    if (isOpened) this.visits.leave(false);
    const move = this.visits.arrive(name, { seq }) ?? (isOpened ? END : this.place);
    if (isOpened) this.isUnread = this.visits.isMarkedUnread;
    this.name = name;
    this.visits.isMarkedUnread = this.isUnread;
    this.scroll(move !== END && move.link ? { seq: move.link, at: 0 } : move);
  }

  scroll(place) {
    this.place = this.entry.place = place;
    this.visits.record(place);
  }
}

test("random visits return to their places, follow their links and keep their marks", () => {
  let seed = 1;
  const below = (count) => (seed = (seed * 48_271) % 2_147_483_647) % count;
  for (let run = 0; run < 200; run += 1) {
    const tab = new Tab();
    const step = (by) => {
      const entry = tab.entries[tab.at + by];
      if (!entry) return;
      const { place } = entry;
      tab.at += by;
      tab.follow();
      if (place) assert.deepEqual(tab.place, place);
    };
    const actions = [
      () => step(-1),
      () => step(1),
      () => tab.scroll(below(2) ? END : { seq: 1 + below(50), at: below(30) }),
      () => {
        const [name, seq] = [below(2) ? "#a" : "#b", 1 + below(2)];
        const isOther = name !== tab.name;
        tab.link(name, seq);
        assert.deepEqual(tab.place, { seq, at: 0 });
        if (isOther) assert.equal(tab.isUnread, false);
      },
      () => tab.link(tab.name === "#a" ? "#b" : "#a", undefined),
      () => (tab.visits.isMarkedUnread = tab.isUnread = below(2) === 1),
      () => {
        const { isUnread } = tab;
        tab.reload();
        assert.equal(tab.isUnread, isUnread);
      },
    ];
    for (let count = 0; count < 60; count += 1) actions[below(actions.length)]();
  }
});

test("the places of the latest history entries are kept", () => {
  const tab = new Tab();
  for (let seq = 1; seq <= VISITS_MAX + 1; seq += 1) {
    tab.link("#a", seq);
    tab.scroll({ seq, at: 7 });
  }
  const placeAt = (at) => ((tab.at = at), tab.follow(), tab.place.at);
  assert.deepEqual([placeAt(2), placeAt(1)], [7, 0]);
});
