// Applies the frames in which nodes coalesce other people's reactions, joins and profile changes. They carry current
// values, so applying one twice changes nothing.

/** @typedef {import('../app.js').App} App */
/** @typedef {Record<string, string[]>} Reactors usernames by emoji */

/**
 * Returns a message with reactions added and removed.
 * @template {{reactions?: Reactors}} Message
 * @param {Message} message
 * @param {{given: Reactors, removed: Reactors}} frame
 * @param {string | undefined} me the signed-in user, whose own reactions arrive at once and may be newer
 * @returns {Message}
 */
export function withReactions(message, { given, removed }, me) {
  const reactions = { ...message.reactions };
  for (const emoji of Object.keys({ ...given, ...removed })) {
    const users = new Set(reactions[emoji]);
    for (const user of given[emoji] ?? []) if (user !== me) users.add(user);
    for (const user of removed[emoji] ?? []) if (user !== me) users.delete(user);
    if (users.size > 0) reactions[emoji] = [...users];
    else delete reactions[emoji];
  }
  return { ...message, reactions };
}

/**
 * Applies a `members` or `people` frame.
 * @param {App} app
 * @param {import('../../types/frames.js').Frame} frame
 */
export function onDigest(app, frame) {
  if (frame.type === 'members') onMembers(app, frame);
  else if (frame.type === 'people') onPeople(app, frame);
}

/**
 * @param {App} app
 * @param {{conversation: string, joined: string[], count: number}} frame
 */
function onMembers(app, { conversation, joined, count }) {
  app.members_version += 1;
  const channel = app.channels.get(conversation);
  if (channel) channel.members = count;
  app.not_notified = app.not_notified.filter(
    (note) => note.conversation !== conversation || !joined.includes(note.name),
  );
}

/**
 * @param {App} app
 * @param {{people: any[], registered: string[]}} frame
 */
function onPeople(app, { people, registered }) {
  app.members_version += 1;
  for (const person of people) app.people.learn(person);
  // The user may have taken over as moderator of the open channel, or a new account may have joined it.
  const mayChangeChannel = registered.length > 0 || people.some(({ suspended }) => suspended);
  if (mayChangeChannel && app.route.label?.startsWith('#')) app.histories.learnChannel(app.route.label);
}
