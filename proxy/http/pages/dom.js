// Builds the page from descriptions of elements, and changes only what differs, so that focus, selections and open
// menus stay. Text is always text: there is no way to put HTML in.

/**
 * @typedef {{tag: string, key?: string, props: Record<string, any>, children: Child[]}} Node_
 * @typedef {Node_ | string} Child
 * @typedef {Child | number | null | undefined | false | Some[]} Some
 */

/** @param {Some[]} from @param {Child[]} to */
function flatten(from, to) {
  for (const c of from) {
    if (Array.isArray(c)) flatten(c, to);
    else if (c !== null && c !== undefined && c !== false && c !== '') to.push(typeof c === 'number' ? String(c) : c);
  }
  return to;
}

/**
 * An element. Props that begin with "on" are handlers, `key` tells siblings apart, `vars` are CSS variables, all others are attributes.
 * @param {string} tag @param {Record<string, any> | null} [props] @param {Some[]} children @returns {Node_}
 */
export function h(tag, props, ...children) {
  const { key, ...rest } = props ?? {};
  return { tag, key, props: rest, children: flatten(children, []) };
}

/** @param {Record<string, string>} columns the class of each title @param {Some[]} rows */
export function table(columns, rows) {
  const head = Object.entries(columns).map(([title, style]) => h('th', { scope: 'col', class: style }, title));
  return h('table', { key: 'table' }, h('thead', null, h('tr', null, head)), h('tbody', null, rows));
}

const SVG = 'http://www.w3.org/2000/svg';
/** What an element was last made from. @type {WeakMap<Element, Node_>} */
const made = new WeakMap();

/** @param {Element} el @param {string} name @param {any} value */
function setProp(el, name, value) {
  const any = /** @type {any} */ (el);
  if (name.startsWith('on')) any[name] = value ?? null;
  else if (name === 'checked' || name === 'selected') any[name] = Boolean(value);
  else if (name === 'vars') for (const [k, v] of Object.entries(value ?? {})) any.style.setProperty(k, String(v));
  else if (value === null || value === undefined || value === false) el.removeAttribute(name);
  else el.setAttribute(name, value === true ? '' : String(value));
}

/** @param {Element} el @param {Node_} node */
function update(el, node) {
  const before = made.get(el)?.props ?? {};
  for (const name of Object.keys(before)) if (!(name in node.props)) setProp(el, name, null);
  for (const [name, value] of Object.entries(node.props)) if (before[name] !== value) setProp(el, name, value);
  made.set(el, node);
  patch(el, node.children);
}

/** @param {Child} child @param {Element} parent */
function create(child, parent) {
  if (typeof child === 'string') return document.createTextNode(child);
  const svg = child.tag === 'svg' || (parent.namespaceURI === SVG && parent.tagName !== 'foreignObject');
  const el = svg ? document.createElementNS(SVG, child.tag) : document.createElement(child.tag);
  update(el, child);
  return el;
}

/** @param {ChildNode | null} at @param {Child} child */
function fits(at, child) {
  if (!at) return false;
  if (typeof child === 'string') return at.nodeType === Node.TEXT_NODE;
  const was = made.get(/** @type {Element} */ (at));
  return was !== undefined && was.tag === child.tag && was.key === child.key;
}

/**
 * Makes the content of an element be these children.
 * @param {Element} parent @param {Some[]} content
 */
export function render(parent, content) {
  const focused = document.activeElement;
  patch(parent, content);
  // An element that is moved among its siblings loses the focus.
  if (focused instanceof HTMLElement && focused.isConnected && document.activeElement === document.body)
    focused.focus({ preventScroll: true });
}

/** @param {Element} parent @param {Some[]} content */
function patch(parent, content) {
  const children = flatten(content, []);
  /** @type {Map<string, ChildNode>} */
  const keyed = new Map();
  for (const c of parent.childNodes) {
    const key = made.get(/** @type {Element} */ (c))?.key;
    if (key !== undefined) keyed.set(key, c);
  }
  let at = parent.firstChild;
  for (const child of children) {
    const known = typeof child === 'string' || child.key === undefined ? undefined : keyed.get(child.key);
    if (known && known !== at && fits(known, child)) parent.insertBefore(known, at);
    const here = known && fits(known, child) ? known : at;
    if (here && fits(here, child)) {
      if (typeof child !== 'string') update(/** @type {Element} */ (here), child);
      else if (here.nodeValue !== child) here.nodeValue = child;
      at = here.nextSibling;
    } else {
      parent.insertBefore(create(child, parent), at);
    }
  }
  while (at) {
    const next = at.nextSibling;
    at.remove();
    at = next;
  }
}

/** An element that index.html has. @param {string} id @returns {HTMLElement} */
export function byId(id) {
  const el = document.getElementById(id);
  if (!el) throw new Error(`no element ${id}`);
  return el;
}
