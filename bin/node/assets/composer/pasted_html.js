// Converts pasted rich text to Markdown with the same words, lines and columns.
//
// The HTML is parsed into a document that is never shown and runs no scripts. Only text and link addresses leave it.

import { ESCAPE, escapeLineStart, fenced, inlineMarkdown } from './markdown_writer.js';

/** @typedef {import('./markdown_writer.js').Run} Run */
/** What a text inherits from its elements. @typedef {Omit<Run, 'text'> & {space: string, isHeader?: boolean, depth: number}} Style */

const BLOCKS =
  /^(?:address|article|aside|blockquote|caption|center|dd|details|div|dl|dt|fieldset|figcaption|figure|footer|form|h[1-6]|header|hr|legend|li|main|nav|ol|p|pre|section|summary|table|tr|ul)$/;
const IGNORED = /^(?:head|noscript|script|style|template|title)$/;
/** Larger or deeper HTML, and a table with more cells, is pasted as plain text. */
export const HTML_CHARS_MAX = 1 << 20;
const DEPTH_MAX = 100;
const CELLS_MAX = 500;
const SCRIPTS = { plain: '0123456789+-\u2212', sup: '⁰¹²³⁴⁵⁶⁷⁸⁹⁺⁻⁻', sub: '₀₁₂₃₄₅₆₇₈₉₊₋₋' };
/** Raised text that reads the same on the line: a footnote, an ordinal's ending or a sign. */
const NO_EXPONENT = /^(?:\[.*|st|nd|rd|th|[^\p{L}\p{N}]*)$/su;

/** @type {{createHTML: (html: string) => string} | undefined} */
let policy;

/** Markdown cannot show the source faithfully. */
class Unsupported extends Error {}

/**
 * Returns null if the plain text is to be pasted: the HTML adds nothing to it, or would lose something.
 * @param {string} html
 */
export function markdownOf(html) {
  if (html.length > HTML_CHARS_MAX) return null;
  // The content security policy reports inline styles and event handlers even here.
  const unstyled = html
    .replace(/<base\b/gi, '<meta')
    .replace(/(<\/?)style\b/gi, '$1template')
    .replace(/<[^<>]*>/g, (tag) => tag.replace(/\s(style|on\w+)=/gi, ' data-$1='));
  policy ??= /** @type {any} */ (globalThis).trustedTypes?.createPolicy('clipboard', {
    createHTML: (/** @type {string} */ text) => text,
  });
  const { body } = new DOMParser().parseFromString(policy?.createHTML(unstyled) ?? unstyled, 'text/html');
  // Code editors and terminals copy their colors, and their spaces matter.
  if (/white-space: *pre *(;|$)/.test(body.querySelector('div')?.dataset.style ?? '')) return null;
  try {
    const converter = new Converter('message');
    const markdown = converter.convert(body, { space: 'normal', depth: 0 }).join('\n').replace(/^\n+/, '').trimEnd();
    return converter.hasMarkup && markdown !== '' ? markdown : null;
  } catch (error) {
    if (error instanceof Unsupported) return null;
    throw error;
  }
}

class Converter {
  /** @param {'message' | 'cell' | 'code'} target */
  constructor(target) {
    this.target = target;
    this.hasMarkup = false;
    /** @type {string[]} */
    this.lines = [];
    /** The current line. @type {Run[]} */
    this.runs = [];
    /** For each open quote, list item and heading, the marker of its next line and of later ones. @type {{next: string, later: string}[]} */
    this.markers = [];
    /** The next number of each open list, or null for bullets. @type {(number | null)[]} */
    this.numbers = [];
  }

  /** @param {Element} parent @param {Style} style */
  convert(parent, style) {
    this.children(parent, style);
    this.endLine();
    return this.lines;
  }

  /** @param {Element} parent @param {Style} style */
  children(parent, style) {
    if (style.depth > DEPTH_MAX) throw new Unsupported();
    for (const node of parent.childNodes) {
      if (node instanceof Text) this.text(node.data, style);
      else if (node instanceof Element) this.element(node, styleOf(node, style));
    }
  }

  /** @param {string} data @param {Style} style */
  text(data, style) {
    const keepsLines = /^(?:pre|break)/.test(style.space);
    for (const [index, line] of (keepsLines ? data.split('\n') : [data]).entries()) {
      if (index > 0) this.endLine(true);
      const collapsed = line
        .replace(/[ \t\r\n]+/g, ' ')
        .replace(/^ /, (this.runs.at(-1)?.text ?? ' ').endsWith(' ') ? '' : ' ');
      const text = keepsLines && !/line|breaks/.test(style.space) ? line : collapsed;
      if (text !== '') this.runs.push({ ...style, text: text.replaceAll('\u00a0', ' ') });
    }
  }

  /** @param {boolean} [mayBeEmpty] */
  endLine(mayBeEmpty = false) {
    const runs = this.runs.splice(0);
    const plain = runs.map(({ text }) => text).join('');
    if (this.target === 'code') {
      if (plain !== '' || mayBeEmpty) this.lines.push(plain);
    } else if (plain.trim() !== '') {
      const { markdown, hasMarkup } = inlineMarkdown(runs);
      this.hasMarkup ||= hasMarkup || this.markers.length > 0;
      this.lines.push(
        this.markers.map(({ next }) => next).join('') + (this.target === 'cell' ? markdown : escapeLineStart(markdown)),
      );
      for (const marker of this.markers) marker.next = marker.later;
    } else if (mayBeEmpty) {
      this.blankLine();
    }
  }

  blankLine() {
    if (this.markers.length === 0 && this.lines.at(-1) !== '') this.lines.push('');
  }

  /** @param {Element} element @param {Style} style */
  element(element, style) {
    const [name, display] = [element.localName, property(element, 'display')];
    if (IGNORED.test(name) || display === 'none' || element.hasAttribute('hidden')) return;
    if (name === 'br') return this.endLine(true);
    if (name === 'img') return this.text(element.getAttribute('alt') ?? '', style);
    if (element.matches('input[type="checkbox"]')) return this.checkbox(element.hasAttribute('checked'), style);
    if ((name === 'sup' || name === 'sub') && !NO_EXPONENT.test(element.textContent?.trim() ?? ''))
      return this.script(name, element.textContent?.trim() ?? '', style);
    const isBlock = display ? /^(?:block|flex|grid|list-item|table|table-row)$/.test(display) : BLOCKS.test(name);
    if (isBlock) this.endLine();
    if (isBlock && this.target !== 'code') this.block(element, style);
    else this.children(element, style);
    if (isBlock) this.endLine();
    else if (name === 'td' || name === 'th') this.text(' ', style);
  }

  /** @param {Element} element @param {Style} style */
  block(element, style) {
    const name = element.localName;
    if (this.target === 'cell' && /^(?:pre|table|li)$/.test(name)) throw new Unsupported();
    // Markdown in chat has no heading or quote within another block.
    const isOutermost = this.target === 'message' && this.markers.length === 0;
    if (name === 'pre') this.standalone([fenced(new Converter('code').convert(element, style).join('\n').trimEnd())]);
    else if (element instanceof HTMLTableElement && element.rows.length > 1) this.table(element, style);
    else if (name === 'ul' || name === 'ol') this.list(element, style);
    else if (name === 'li') this.item(element, style);
    else if (name === 'blockquote' && isOutermost) this.marked(element, style, '> ');
    else if (/^h[1-6]$/.test(name) && isOutermost) this.marked(element, style, `${'#'.repeat(Number(name[1]))} `);
    else this.children(element, style);
    if (/^(?:blockquote|ol|ul)$/.test(name) && this.numbers.length === 0) this.blankLine();
  }

  /** Adds a code block or a table, which cannot be part of a list or quote. @param {string[]} lines */
  standalone(lines) {
    if (this.markers.some(({ next, later }) => next !== later)) throw new Unsupported();
    this.hasMarkup = true;
    this.lines.push(...lines);
  }

  /** @param {Element} element @param {Style} style @param {string} next @param {string} [later] */
  marked(element, style, next, later = next) {
    this.markers.push({ next, later });
    if (element.hasAttribute('aria-checked')) this.checkbox(element.getAttribute('aria-checked') === 'true', style);
    this.convert(element, style);
    this.markers.pop();
  }

  /** @param {Element} list @param {Style} style */
  list(list, style) {
    if (list.hasAttribute('reversed')) throw new Unsupported();
    this.numbers.push(list.localName === 'ol' ? Number.parseInt(list.getAttribute('start') ?? '1') || 0 : null);
    // Some editors put a nested list beside the items instead of inside one.
    this.marked(list, style, list.parentElement?.matches('ol,ul') ? '   ' : '');
    this.numbers.pop();
  }

  /** @param {Element} item @param {Style} style */
  item(item, style) {
    const next = this.numbers.at(-1) ?? null;
    const number = next === null ? null : Number(item.getAttribute('value')) || next;
    if (number !== null) this.numbers[this.numbers.length - 1] = number + 1;
    const marker = number === null ? '- ' : `${number}. `;
    this.marked(item, style, marker, ' '.repeat(marker.length));
  }

  /** Markdown has no exponents or indexes, and the plain text would turn 10⁶ into 106. @param {'sup' | 'sub'} name @param {string} text @param {Style} style */
  script(name, text, style) {
    const digits = [...text].map((char) => SCRIPTS[name][SCRIPTS.plain.indexOf(char)]);
    this.hasMarkup = true;
    this.text(
      digits.every(Boolean) ? digits.join('') : `${name === 'sup' ? '^' : '_'}${text.length > 1 ? `(${text})` : text}`,
      style,
    );
  }

  /** @param {boolean} isChecked @param {Style} style */
  checkbox(isChecked, style) {
    const [marker, box] = [this.markers.at(-1), isChecked ? '[x] ' : '[ ] '];
    this.hasMarkup = true;
    if (marker && /[-.] $/.test(marker.next) && this.runs.length === 0) marker.next += box;
    else this.text(box, style);
  }

  /** @param {HTMLTableElement} table @param {Style} style */
  table(table, style) {
    if (table.caption) this.convert(table.caption, style);
    const rows = gridOf(table, style);
    const width = Math.max(...rows.map((cells) => cells.length));
    // Sites show code with a row for each line.
    if (rows.every((cells) => cells.filter(Boolean).length < 2)) throw new Unsupported();
    const line = (/** @type {string[]} */ cells) =>
      `| ${Array.from({ length: width }, (_, index) => cells[index] ?? '').join(' | ')} |`;
    this.standalone([
      ...(this.lines.at(-1) === '' ? [] : ['']),
      ...[rows[0], Array(width).fill('---'), ...rows.slice(1)].map(line),
      '',
    ]);
  }
}

/**
 * The Markdown of each cell by row and column. A merged cell is in its first place, and leaves the others empty.
 * @param {HTMLTableElement} table
 * @param {Style} style
 */
function gridOf(table, style) {
  const rows = [...table.rows];
  /** @type {string[][]} */
  const grid = rows.map(() => []);
  for (const [top, row] of rows.entries()) {
    let left = 0;
    for (const cell of row.cells) {
      while (grid[top][left] !== undefined) left += 1;
      const [text = '', ...more] = new Converter('cell')
        .convert(cell, styleOf(cell, styleOf(row, style)))
        .filter(Boolean);
      if (more.length > 0 || /^\s/.test(text) || (left + cell.colSpan) * rows.length > CELLS_MAX)
        throw new Unsupported();
      const covered = grid
        .slice(top, top + (cell.rowSpan || rows.length))
        .filter((_, down) => rows[top + down].parentNode === row.parentNode);
      for (const cells of covered) for (let right = 0; right < cell.colSpan; right += 1) cells[left + right] = '';
      grid[top][left] = text.replaceAll('|', `${ESCAPE}|`);
    }
  }
  return grid;
}

/** @param {Element} element @param {string} name a pattern for the name of a CSS property */
function property(element, name) {
  return new RegExp(`(?:^|;)\\s*${name}: *([\\w -]*\\w)`).exec(element.getAttribute('data-style') ?? '')?.[1];
}

/** @param {Element} element @param {Style} outer @returns {Style} */
function styleOf(element, outer) {
  const name = element.localName;
  // Google Docs wraps everything in a `b` element of normal weight.
  const weight = property(element, 'font-weight');
  const isHeader = outer.isHeader || /^(?:h\d|th)$/.test(name);
  return {
    depth: outer.depth + 1,
    isHeader,
    space: property(element, 'white-space(?:-collapse)?') ?? (name === 'pre' ? 'pre' : outer.space),
    bold:
      !isHeader && (weight ? weight === 'bold' || Number(weight) >= 600 : outer.bold || /^(?:b|strong)$/.test(name)),
    italic: outer.italic || /^(?:i|em)$/.test(name) || property(element, 'font-style') === 'italic',
    strike:
      outer.strike ||
      /^(?:s|del|strike)$/.test(name) ||
      property(element, 'text-decoration(?:-line)?')?.includes('line-through'),
    code: outer.code || name === 'code',
    address: (name === 'a' && element.getAttribute('href')) || outer.address,
  };
}
