// Refuses the passwords that are guessed first: a very common word, a keyboard pattern or a repetition, with or without
// digits and signs around it.

import { ApiError } from '../api.js';

const WORDS = new Set([
  'password',
  'passwort',
  'kennwort',
  'pass',
  'passwd',
  'mypassword',
  'newpassword',
  'changeme',
  'letmein',
  'welcome',
  'willkommen',
  'admin',
  'administrator',
  'root',
  'login',
  'user',
  'guest',
  'test',
  'testing',
  'default',
  'secret',
  'geheim',
  'holdfast',
  'master',
  'hello',
  'hallo',
  'helloworld',
  'iloveyou',
  'ichliebedich',
  'love',
  'trustno',
  'whatever',
  'computer',
  'internet',
  'freedom',
  'sunshine',
  'sonnenschein',
  'princess',
  'superman',
  'batman',
  'starwars',
  'pokemon',
  'dragon',
  'monkey',
  'shadow',
  'butterfly',
  'football',
  'fussball',
  'baseball',
  'basketball',
  'soccer',
  'liverpool',
  'chocolate',
  'michael',
  'michelle',
  'jennifer',
  'jordan',
  'spring',
  'summer',
  'sommer',
  'autumn',
  'winter',
]);
const PATTERNS = [
  '012345678901234567890',
  '12345678910',
  'abcdefghijklmnopqrstuvwxyz',
  'qwertyuiopasdfghjklzxcvbnm',
  'qwertzuiopasdfghjklyxcvbnm',
  'azertyuiop',
  '1q2w3e4r5t6y7u8i9o0p',
  '1qaz2wsx3edc4rfv',
  'zaq12wsx',
  'qazwsxedcrfv',
  'qweasdzxc',
  'a1b2c3d4e5',
  '1122334455',
  '12344321',
  '147258369',
  '789456123',
].flatMap((pattern) => [pattern, [...pattern].reverse().join('')]);
/** @type {Record<string, string>} */
const LOOKALIKES = { '@': 'a', 4: 'a', 3: 'e', 1: 'i', 0: 'o', $: 's', 5: 's' };
/** With more digits and signs than this around it, a common word is no longer among the first guesses. */
const PADDING_MAX = 6;

/**
 * Throws if a new password is too easy to guess.
 * @param {string} password
 * @param {string} [username]
 */
export function checkNewPassword(password, username = '') {
  const lower = password.toLowerCase();
  const isCommon = (/** @type {string} */ text) =>
    WORDS.has(text) || text === username.toLowerCase() || PATTERNS.some((pattern) => pattern.includes(text));
  const word = lower.replace(/^\P{L}+|\P{L}+$/gu, '').replace(/[@4310$5]/g, (sign) => LOOKALIKES[sign]);
  const unit = /^(.+?)\1+$/u.exec(lower)?.[1];
  const isPadded = word !== '' && lower.length - word.length <= PADDING_MAX && isCommon(word);
  if (isCommon(lower) || isPadded || (unit && (unit.length <= 4 || isCommon(unit))))
    throw new ApiError(422, 'password_common');
}
