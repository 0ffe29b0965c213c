// Converts pasted rich text to Markdown.
//
// The HTML is parsed into a document that is never shown and runs no scripts. Only text and link addresses leave it.

const BLOCKS = /^(?:address|article|aside|dd|div|dl|dt|figcaption|figure|footer|header|p|section|tr)$/;
const IGNORED = /^(?:head|noscript|script|style|template|title)$/;
/** Larger HTML is pasted as plain text. */
export const HTML_CHARS_MAX = 1 << 20;
/** Markup that is nested deeper is left out. */
const DEPTH_MAX = 100;

/** @type {{createHTML: (html: string) => string} | undefined} */
let policy;

/**
 * Returns null if the HTML has nothing that its plain text lacks.
 * @param {string} html
 */
export function markdownOf(html) {
  if (html.length > HTML_CHARS_MAX) return null;
  // The content security policy reports inline styles and event handlers even here.
  const unstyled = html.replace(/<base\b/gi, '<meta').replace(/(<\/?)style\b/gi, '$1template').replace(/<[^<>]*>/g, (tag) => tag.replace(/\s(style|on\w+)=/gi, ' data-$1='));
  policy ??= /** @type {any} */ (globalThis).trustedTypes?.createPolicy('clipboard', { createHTML: (/** @type {string} */ text) => text });
  const { body } = new DOMParser().parseFromString(policy?.createHTML(unstyled) ?? unstyled, 'text/html');
  // Code editors and terminals copy their colors, and their spaces matter.
  if (/white-space: *pre *(;|$)/.test(body.querySelector('div')?.dataset.style ?? '')) return null;
  const converter = new Converter();
  const markdown = converter.children(body, 0).replace(/ *\n/g, '\n').replace(/\n{3,}/g, '\n\n').trim();
  return converter.hasMarkup && markdown !== '' ? markdown.replace(/\ue000(\d+)\ue000/g, (_, index) => converter.codeBlocks[index] ?? '') : null;
}

/** A link with this label, or null if a message cannot link to the address. @param {string} label @param {string} address */
export function linkTo(label, address) {
  if (!/^(?:https?:\/\/|mailto:)\S+$/i.test(address)) return null;
  // An invisible escape makes a bracket part of the label.
  return `[${label.replace(/[[\]]/g, '\u206e$&')}](${address.replace(/[()<>\\|]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`)})`;
}

class Converter {
  constructor() {
    this.hasMarkup = false;
    /** They are set aside until the whitespace around them has been tidied. @type {string[]} */
    this.codeBlocks = [];
    /** The emphasis that is open, which must not be opened again. @type {Set<string>} */
    this.open = new Set();
  }

  /** @param {Node} parent @param {number} depth @returns {string} */
  children(parent, depth) {
    let markdown = '';
    for (const node of parent.childNodes) {
      const isElement = node instanceof Element;
      const next = isElement && depth < DEPTH_MAX ? this.element(node, depth + 1) : isElement || node instanceof Text ? (node.textContent ?? '').replace(/\s+/g, ' ') : '';
      // A block starts a line of its own, and a line starts without a space.
      markdown += markdown.endsWith('\n') ? next.replace(isElement && node.localName === 'br' ? /^$/ : /^(?: +$|\n| (?=\S))/, '') : next;
    }
    return markdown;
  }

  /** @param {Element} element @param {number} depth @returns {string} */
  element(element, depth) {
    const name = element.localName;
    if (IGNORED.test(name)) return '';
    if (name === 'br') return '\n';
    if (name === 'img') return element.getAttribute('alt') ?? '';
    const text = element.textContent ?? '';
    if (name === 'pre') return this.markup(`\n\ue000${this.codeBlocks.push(['```', text.trimEnd(), '```'].join('\n')) - 1}\ue000\n`);
    if (name === 'code' && text.trim() !== '' && !text.includes('`')) return this.markup(['`', text, '`'].join(''));
    if (name === 'ul' || name === 'ol') return this.markup(`\n${this.list(element, depth)}\n\n`);
    if (element instanceof HTMLTableElement && element.rows.length > 1) return this.markup(`\n\n${this.table(element, depth)}\n\n`);
    const content = this.emphasized(element, depth);
    if (/^h[1-6]$/.test(name)) return this.markup(`\n${'#'.repeat(Number(name[1]))} ${oneLine(content)}\n`);
    if (name === 'blockquote') return this.markup(`\n${content.trim().replace(/^/gm, '> ')}\n\n`);
    if (name === 'a') return this.link(element.getAttribute('href') ?? '', content);
    if (name === 'td' || name === 'th') return `${content} `;
    return BLOCKS.test(name) ? `\n${content.trim()}\n` : content;
  }

  /** @param {string} markdown */
  markup(markdown) {
    this.hasMarkup = true;
    return markdown;
  }

  /** @param {Element} element @param {number} depth */
  emphasized(element, depth) {
    const [name, style] = [element.localName, element.getAttribute('data-style') ?? ''];
    // Google Docs wraps everything in a `b` element of normal weight.
    const weight = /font-weight: *(\w+)/.exec(style)?.[1];
    const isBold = !/^(h\d|th)$/.test(name) && (weight ? weight === 'bold' || Number(weight) >= 600 : /^(b|strong)$/.test(name));
    const wanted = [isBold && '**', (/^(i|em)$/.test(name) || /font-style: *italic/.test(style)) && '_', (/^(s|del|strike)$/.test(name) || style.includes('line-through')) && '~~'];
    const signs = wanted.flatMap((sign) => (sign && !this.open.has(sign) ? sign : []));
    for (const sign of signs) this.open.add(sign);
    const content = this.children(element, depth);
    for (const sign of signs) this.open.delete(sign);
    if (signs.length === 0 || content.includes('\ue000')) return content;
    // Emphasis ends with its line, and has no space inside its signs.
    return content.replace(/^( *(?:- |\d+\. |#+ |> )*)(\S(?:.*\S)?)/gm, (_, start, words) => this.markup(`${start}${signs.join('')}${words}${signs.toReversed().join('')}`));
  }

  /** @param {string} address @param {string} content */
  link(address, content) {
    const label = oneLine(content);
    const isBare = [label, `${label}/`, `mailto:${label}`].includes(address);
    const link = label !== '' && !isBare && linkTo(label, address);
    return link ? this.markup(content.replace(/\S(?:.*\S)?/s, () => link)) : content;
  }

  /** @param {Element} list @param {number} depth */
  list(list, depth) {
    let number = Number(list.getAttribute('start') ?? 1) - 1;
    const items = [...list.children].map((item) => {
      const isItem = item.localName === 'li';
      // Some editors put a nested list beside the items instead of inside one.
      const marker = !isItem ? '   ' : list.localName === 'ol' ? `${(number += 1)}. ` : '- ';
      const content = isItem ? this.emphasized(item, depth) : this.element(item, depth + 1);
      return marker + content.trim().replace(/\n+/g, `\n${' '.repeat(marker.length)}`);
    });
    return items.join('\n');
  }

  /** @param {HTMLTableElement} table @param {number} depth */
  table(table, depth) {
    const rows = [...table.rows].map((row) => [...row.cells].map((cell) => oneLine(this.children(cell, depth)).replaceAll('|', '\u206e|')));
    const width = rows.reduce((widest, cells) => Math.max(widest, cells.length), 0);
    const line = (/** @type {string[]} */ cells) => `| ${Array.from({ length: width }, (_, index) => cells[index] ?? '').join(' | ')} |`;
    return [rows[0], Array(width).fill('---'), ...rows.slice(1)].map(line).join('\n');
  }
}

/** @param {string} text */
function oneLine(text) {
  return text.replace(/\s+/g, ' ').trim();
}
