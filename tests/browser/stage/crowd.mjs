// Fills a team quickly.

const AT_ONCE = 32;

/** Calls `work` with each number below `count`, several at a time. */
export async function times(count, work) {
  for (let first = 0; first < count; first += AT_ONCE) {
    await Promise.all(Array.from({ length: Math.min(AT_ONCE, count - first) }, (_, offset) => work(first + offset)));
  }
}

/** Ann owns the team and has a page. Ben has only the API. Both are in `#general`. */
export async function pair(stage) {
  const { password, ownerToken } = stage.director;
  const api = await stage.account("ann").register(ownerToken);
  const ben = await stage.account("ben").register();
  await api.must("POST", "/v1/channels", { name: "general" });
  await ben.must("POST", "/v1/channels/general/join");
  const ann = await stage.person(1);
  await ann.signIn("ann", password);
  await ann.open("#general");
  return { ann, api, ben };
}

/** Scrolls to an end of the loaded messages, and waits for the next page. `end` is `first` or `last`. */
export async function scrollOn(person, end) {
  const log = person.at("messages");
  const before = await log.evaluate(
    (it, end) => ((it.scrollTop = end === "first" ? 1 : it.scrollHeight - it.clientHeight - 100), it.dataset[end]),
    end,
  );
  await person.page.locator(`[data-testid="messages"]:not([data-${end}="${before}"])`).waitFor();
}

/** Chooses the language of all of an account's devices. */
export function speak(account, code) {
  return account.must("PUT", "/v1/me/preferences/language", { value: code });
}
