// Elements, made by calls. Text goes in as text: nothing here, and nothing that uses it, reads
// markup.

const SVG = 'http://www.w3.org/2000/svg';

/**
 * @param {string} tag
 * @param {Record<string, any>} [attributes] `on…` is a listener; true and false are with and without
 * @param {...(Node | string | null | undefined | false)} children
 * @returns {any}
 */
export function h(tag, attributes = {}, ...children) {
  return fill(document.createElement(tag), attributes, children);
}

/** Makes an SVG element, as `h` makes an HTML one. @returns {any} */
export function s(tag, attributes = {}, ...children) {
  return fill(document.createElementNS(SVG, tag), attributes, children);
}

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith('on')) element.addEventListener(name.slice(2), value);
    else set(element, name, value);
  }
  element.append(...children.filter((child) => child !== null && child !== undefined && child !== false));
  return element;
}

/** Sets an attribute if it is not so already; null, undefined and false take it away. */
export function set(element, name, value) {
  if (value === null || value === undefined || value === false) {
    if (element.hasAttribute(name)) element.removeAttribute(name);
    return;
  }
  const text = value === true ? '' : String(value);
  if (element.getAttribute(name) !== text) element.setAttribute(name, text);
}

/** Sets an element's text if it is not so already. */
export function say(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

export function show(element, is_shown) {
  if (element.hidden === is_shown) element.hidden = !is_shown;
}

/**
 * Makes the children of `parent` those of `items`, keeping the element of every key.
 * @template T
 * @param {any} parent
 * @param {T[]} items
 * @param {(item: T) => string} key
 * @param {(item: T) => any} make
 * @param {(element: any, item: T, index: number) => void} update
 */
export function reconcile(parent, items, key, make, update) {
  const old = parent.held ?? new Map();
  const held = new Map();
  const names = items.map(key);
  // Removing comes first, so that the others need not move: that would end a selection, the focus or a video.
  const kept = new Set(names);
  for (const [name, element] of old) if (!kept.has(name)) element.remove();
  let place = parent.firstElementChild;
  items.forEach((item, index) => {
    const name = names[index];
    const element = old.get(name) ?? make(item);
    old.delete(name);
    held.set(name, element);
    update(element, item, index);
    if (element === place) place = place.nextElementSibling;
    else parent.insertBefore(element, place);
  });
  parent.held = held;
}

const ICONS = {
  back: 'M15 5l-7 7 7 7',
  close: 'M6 6l12 12M18 6L6 18',
  plus: 'M12 5v14M5 12h14',
  search: 'M11 4a7 7 0 1 1 0 14 7 7 0 0 1 0-14zM16.500 16.500L21 21',
  people: 'M9 11a3.500 3.500 0 1 0 0-7 3.500 3.500 0 0 0 0 7zM2.500 20c0-3.600 2.900-6 6.500-6s6.500 2.400 6.500 6M16 4.300a3.500 3.500 0 0 1 0 6.500M18 14.400c2.200.8 3.500 2.800 3.500 5.600',
  hash: 'M9 4L7 20M17 4l-2 16M4 9h17M3 15h17',
  lock: 'M6 11h12v9H6zM8.500 11V8a3.500 3.500 0 0 1 7 0v3',
  cluster: 'M12 4.500a2 2 0 1 0 0 .1zM5.500 17a2 2 0 1 0 0 .1zM18.500 17a2 2 0 1 0 0 .1zM11 6.500l-4.500 8.700M13 6.500l4.500 8.700M7.700 17.500h8.600',
  send: 'M4 12l16-8-6 16-3-7zM11 13l9-9',
  edit: 'M4 20l1-4L16 5l3 3L8 19zM14 7l3 3',
  trash: 'M4 7h16M9 7V4h6v3M6 7l1 13h10l1-13M10 11v5M14 11v5',
  down: 'M12 5v14M6 13l6 6 6-6',
  person: 'M12 12a4 4 0 1 0 0-8 4 4 0 0 0 0 8zM4.500 20c0-4 3.400-6.500 7.500-6.500s7.500 2.500 7.500 6.500',
  leave: 'M10 4H5v16h5M14 8l4 4-4 4M18 12H9',
  star: 'M12 3.500l2.600 5.400 5.900.800-4.300 4.100 1.100 5.900-5.300-2.900-5.300 2.900 1.100-5.900-4.300-4.100 5.900-.800z',
  mute: 'M5.500 16.500h13c-1.700-1.400-2-3-2-5.500a4.500 4.500 0 0 0-9 0c0 2.500-.300 4.100-2 5.500zM10.500 19.500h3M4 4l16 16',
  copy: 'M9 9h11v11H9zM15 5.500V4H4v11h1.500',
  check: 'M5 13l4.500 4.500L19 7',
  smile: 'M12 3.500a8.500 8.500 0 1 1 0 17 8.500 8.500 0 0 1 0-17zM8.500 14.200c.8 1.300 2 2 3.500 2s2.700-.7 3.500-2M9 9.500v.500M15 9.500v.500',
  at: 'M12 8.300a3.700 3.700 0 1 0 0 7.400 3.700 3.700 0 0 0 0-7.400zM15.700 8v5.200c0 3.300 4.800 3 4.800-1.500a8.500 8.500 0 1 0-3.700 7.200',
  bold: 'M7 4.500h6a3.600 3.600 0 0 1 0 7.200H7zM7 11.700h7a3.900 3.900 0 0 1 0 7.800H7z',
  italic: 'M10.500 4.500H18M6 19.500h7.500M14.500 4.500l-5 15',
  strike: 'M4 12h16M16.500 7.500c-.6-2-2.200-3-4.500-3-2.700 0-4.600 1.300-4.600 3.500 0 1.500.9 2.600 2.600 3.300M7 16c.6 2.300 2.400 3.500 5 3.500 2.900 0 4.900-1.400 4.900-3.700 0-.8-.2-1.500-.6-2',
  code: 'M8.500 7L3.500 12l5 5M15.500 7l5 5-5 5',
  quote: 'M5 5v14M9.500 8H20M9.500 12H20M9.500 16H16',
  list: 'M9 6.500h11M9 12h11M9 17.500h11M4.500 6.500v.1M4.500 12v.1M4.500 17.500v.1',
  reply: 'M9.500 6L4 11.500l5.500 5.500M4.500 11.500H14c4 0 6 2 6 6v1',
  link: 'M10 14a4 4 0 0 0 5.700 0l3.300-3.300A4 4 0 0 0 13.300 5L12 6.300M14 10a4 4 0 0 0-5.700 0L5 13.300A4 4 0 0 0 10.700 19l1.300-1.300',
  more: 'M5 12a.6.6 0 1 0 1.200 0 .6.6 0 1 0-1.200 0zM11.400 12a.6.6 0 1 0 1.200 0 .6.6 0 1 0-1.200 0zM17.800 12a.6.6 0 1 0 1.200 0 .6.6 0 1 0-1.200 0z',
  help: 'M12 3.500a8.500 8.500 0 1 0 0 17 8.500 8.500 0 0 0 0-17zM9.600 9.600a2.400 2.400 0 1 1 3.400 2.200c-.700.400-1 .800-1 1.600M12 16.400v.100',
  bell: 'M5.500 16.500h13c-1.700-1.400-2-3-2-5.500a4.500 4.500 0 0 0-9 0c0 2.500-.300 4.100-2 5.500zM10.500 19.500h3',
  thread: 'M4 5h16v10H10l-4 4v-4H4zM8 9h8M8 12h5',
  unread: 'M4 6h16v12H4zM4 7l8 6 8-6',
  pin: 'M9 4h6l-1 6 3 3H7l3-3zM12 13v7',
  save: 'M7 4h10v16l-5-4-5 4z',
  clip: 'M20 10.800l-8.300 8.300a5 5 0 0 1-7.100-7.100l8.900-8.900a3.300 3.300 0 0 1 4.700 4.700l-8.700 8.700a1.600 1.600 0 0 1-2.300-2.300l7.900-7.900',
  file: 'M6 3.500h8l4 4v13H6zM14 3.500v4h4',
  'save-file': 'M12 4v11M7 10.500l5 5 5-5M5 19.500h14',
  play: 'M7 4.500v15l12-7.500z',
  clock: 'M12 3.500a8.500 8.500 0 1 1 0 17 8.500 8.500 0 0 1 0-17zM12 7.500V12l3 2',
  eye: 'M2.500 12c2.200-4.300 5.400-6.500 9.500-6.500s7.300 2.200 9.500 6.500c-2.200 4.300-5.400 6.500-9.500 6.500s-7.300-2.200-9.500-6.500zM12 9.300a2.700 2.700 0 1 0 0 5.400 2.700 2.700 0 0 0 0-5.400z',
  home: 'M4 11l8-7 8 7v9h-5.500v-5.500h-5V20H4z',
  up: 'M12 19V5M6 11l6-6 6 6',
  call: 'M3.500 7h12v10h-12zM15.500 10.500l5-3v9l-5-3',
  fold: 'M7 10l5 5 5-5',
  crown: 'M4 18h16l1-10-5 4-4-7-4 7-5-4z',
};

/** @param {keyof typeof ICONS} name */
export function icon(name, size = 20) {
  return s(
    'svg',
    { class: 'icon', viewBox: '0 0 24 24', width: size, height: size, 'aria-hidden': 'true', focusable: 'false' },
    s('path', { d: ICONS[name] }),
  );
}

/** A button that is a picture, with its name for those who do not see it. */
export function iconButton(name, label, attributes = {}) {
  return h('button', { type: 'button', class: 'icon-button', 'aria-label': label, title: label, ...attributes }, icon(name));
}
