// Imports a large team, which is much faster than registering its people and sending their messages.

const STEPS_MAX = 256;
const BEGAN_MS = Date.UTC(2024, 0, 1);

/**
 * Imports `people` accounts, and one channel for each list of names in `channels`, of which the first gets `messages`.
 * The accounts in `channels` must exist.
 */
export async function importTeam(owner, { people, channels, messages }) {
  const { id } = await owner.must("POST", "/v1/import", { digest: "cd".repeat(32) });
  let first = 0;
  const apply = async (all) => {
    for (let start = 0; start < all.length; start += STEPS_MAX) {
      const steps = all.slice(start, start + STEPS_MAX);
      await owner.must("POST", "/v1/import/steps", { import: id, first, steps });
      first += steps.length;
    }
  };
  const firstIds = async (kind) => (await owner.must("GET", `/v1/import/${kind}`)).items.map((item) => item.id);
  const numbered = (length, make) => Array.from({ length }, (_, number) => make(number));
  const names = [...new Set(channels.flat())];
  await apply(names.map((name) => ({ type: "account", name, merge: true })));
  const ids = await firstIds("accounts");
  await apply(
    numbered(people, (number) => ({
      type: "account",
      name: `person${number}`,
      display_name: `Person Number ${number}`,
    })),
  );
  const created = new Date(BEGAN_MS).toISOString();
  await apply(
    channels.map((members, number) => ({
      type: "conversation",
      kind: "public",
      name: `room-${number}`,
      created,
      members: members.map((name) => ids[names.indexOf(name)]),
    })),
  );
  const [conversation] = await firstIds("conversations");
  const time = (number) => new Date(BEGAN_MS + (number + 1) * 1_000).toISOString();
  await apply(
    numbered(messages, (number) => ({
      type: "message",
      conversation,
      seq: number + 1,
      author: ids[0],
      time: time(number),
      text: `message ${number} of the **history**`,
    })),
  );
  await apply([{ type: "finish" }]);
}
