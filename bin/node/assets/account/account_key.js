// What identifies a user in the data that this browser stores: their first username, which no rename changes.

/**
 * @template {{name: string, key?: string} | null | undefined} User
 * @param {User} user
 * @returns {User extends object ? string : string | undefined}
 */
export function keyOf(user) {
  /** @type {any} */
  const key = user?.key ?? user?.name;
  return key;
}
