// Changes to a text that somebody is writing: the browser's own way back (Ctrl+Z) knows them.

/** Puts a text in the place of a part. @param {any} input */
export function put(input, start, end, text) {
  input.focus();
  input.setSelectionRange(start, end);
  const is_done = text === '' ? start === end || document.execCommand('delete') : document.execCommand('insertText', false, text);
  if (is_done) return;
  input.setRangeText(text, start, end, 'end');
  input.dispatchEvent(new Event('input', { bubbles: true }));
}

/** Marks what is selected, or takes the marks away; with nothing selected one writes between them. */
export function wrap(input, mark) {
  const { value, selectionStart: start, selectionEnd: end } = input;
  const length = mark.length;
  const is_marked = value.slice(start - length, start) === mark && value.slice(end, end + length) === mark;
  const chosen = value.slice(start, end);
  if (is_marked) put(input, start - length, end + length, chosen);
  else put(input, start, end, mark + chosen + mark);
  const from = is_marked ? start - length : start + length;
  input.setSelectionRange(from, from + chosen.length);
}

/** Begins every selected line with something, or takes that away from all. */
export function begin(input, open) {
  const { value, selectionStart, selectionEnd } = input;
  const start = value.lastIndexOf('\n', selectionStart - 1) + 1;
  const next = value.indexOf('\n', selectionEnd);
  const end = next < 0 ? value.length : next;
  const lines = value.slice(start, end).split('\n');
  const is_begun = lines.every((line) => line.startsWith(open));
  put(input, start, end, lines.map((line) => (is_begun ? line.slice(open.length) : open + line)).join('\n'));
}

/** What is selected as code: a part of a line, or lines of their own. */
export function codify(input) {
  const { value, selectionStart: start, selectionEnd: end } = input;
  const chosen = value.slice(start, end);
  if (!chosen.includes('\n')) return wrap(input, '`');
  const before = start === 0 || value[start - 1] === '\n' ? '' : '\n';
  const after = end === value.length || value[end] === '\n' ? '' : '\n';
  put(input, start, end, `${before}\`\`\`\n${chosen}\n\`\`\`${after}`);
}

/** Does one write in a block of code that has no end yet? */
export function isInCode({ value, selectionStart }) {
  return value.slice(0, selectionStart).split('```').length % 2 === 0;
}

/** Whether the caret is in a code block or in inline code. @param {HTMLTextAreaElement} input */
export function isInAnyCode(input) {
  return isInCode(input) || lineBefore(input).split('`').length % 2 === 0;
}

/** The caret's line, up to the caret. @param {HTMLTextAreaElement} input */
export function lineBefore({ value, selectionStart }) {
  const before = value.slice(0, selectionStart);
  return before.slice(before.lastIndexOf('\n') + 1);
}
