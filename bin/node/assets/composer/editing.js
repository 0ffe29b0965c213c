// Help with Markdown in the message box: pasting rich text and links, and continuing lists.

import { linkTo, separated } from './markdown_writer.js';
import { markdownOf } from './pasted_html.js';
import { isInAnyCode, isInCode, lineBefore, put } from '../view/field.js';

/** The indentation and quote signs, the bullet or number, and a task's box. */
const LIST_ITEM = /^([ >]*)(?:([-*])|(\d{1,8})([.)])) +(\[[ xX]\] )?/;

/**
 * Pastes a URL as a link around the selected words, and rich text as Markdown. Returns the text that it has put in, or
 * null if the browser is to paste the plain text.
 * @param {HTMLTextAreaElement} input
 * @param {ClipboardEvent} event
 */
export function pasteFormatted(input, event) {
  const { value, selectionStart: start, selectionEnd: end } = input;
  if (!event.clipboardData || isInAnyCode(input)) return null;
  const selected = value.slice(start, end);
  const [, before, words, after] = /^( *)(\S(?:.*\S)?)( *)$/.exec(selected) ?? [];
  // A URL that is pasted over another one, or over a link's address, replaces it.
  const isWords = words !== undefined && !/:\/\/|www\./i.test(words) && !/\]\([^)\s]*$/.test(lineBefore(input));
  const link = isWords && linkTo(words, event.clipboardData.getData('text/plain').trim());
  const markdown = link ? before + link + after : markdownOf(event.clipboardData.getData('text/html'));
  if (markdown === null) return null;
  const text = separated(value.slice(0, start), markdown, value.slice(end));
  event.preventDefault();
  put(input, start, end, text);
  return text;
}

/**
 * Starts the next item when a new line is typed in a list. In an empty item, it ends the list.
 * @param {HTMLTextAreaElement} input
 * @param {InputEvent} event
 */
export function continueList(input, event) {
  if (!['insertLineBreak', 'insertParagraph'].includes(event.inputType) || isInCode(input)) return;
  const { value, selectionStart: start, selectionEnd: end } = input;
  const line = lineBefore(input);
  const [marker, indent, bullet, number, dot, task] = LIST_ITEM.exec(line) ?? [];
  if (marker === undefined) return;
  event.preventDefault();
  if (line === marker && /^(\n|$)/.test(value.slice(end))) put(input, start - line.length, end, '');
  else put(input, start, end, `\n${indent}${bullet ?? `${Number(number) + 1}${dot}`} ${task ? '[ ] ' : ''}`);
}
