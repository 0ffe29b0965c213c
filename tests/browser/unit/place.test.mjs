// Tests when a conversation stays at its end.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Place } from "../../../bin/node/assets/view/place.js";

function listAtItsEnd() {
  const scroller = Object.assign(new EventTarget(), {
    scrollHeight: 2_000,
    clientHeight: 600,
    scrollTop: 0,
    getBoundingClientRect: () => ({ top: 0 }),
  });
  const place = new Place(scroller, { getElementsByClassName: () => [] }, () => {});
  place.put(1_400);
  return { scroller, place };
}

test("a keyboard that opens right after a new message keeps the list at its end", () => {
  const { scroller, place } = listAtItsEnd();
  scroller.clientHeight = 300;
  scroller.dispatchEvent(new Event("scroll"));
  assert.equal(place.is_at_end, true);
});

test("scrolling up leaves the end", () => {
  const { scroller, place } = listAtItsEnd();
  for (const [top, isAtEnd] of [
    [1_390, true],
    [0, false],
  ]) {
    scroller.scrollTop = top;
    scroller.dispatchEvent(new Event("scroll"));
    assert.equal(place.is_at_end, isAtEnd);
  }
});
