// The two dialogs, and the bar that says what came of a command.

import { setToken } from './api.js';
import { byId, h, render } from './dom.js';
import { state } from './state.js';

/** @typedef {import('./dom.js').Some} Some */
/** @typedef {import('./state.js').Sample} Sample */

/** One use of a dialog. Once that is closed, a late answer can neither draw in it nor open it again. */
export class Dialog {
  /** @type {Map<HTMLDialogElement, Dialog>} */
  static #current = new Map();

  /** @param {string} title @param {Some[]} content @param {string} [id] of the element */
  constructor(title, content, id = 'dialog') {
    this.title = h('h2', { key: 'title', id: `h-${id}` }, title);
    this.element = /** @type {HTMLDialogElement} */ (byId(id));
    Dialog.#current.set(this.element, this);
    // What was typed into the last one must not come back.
    render(this.element, []);
    render(this.element, [this.title, content]);
    if (!this.element.open) this.element.showModal();
  }

  get isOpen() {
    return this.element.open && Dialog.#current.get(this.element) === this;
  }

  /** @param {Some[]} content */
  draw(content) {
    if (this.isOpen) render(this.element, [this.title, content]);
  }

  close() {
    if (this.isOpen) this.element.close();
  }
}

/** The row of buttons, of which the first closes the dialog. @param {string} label @param {Some[]} others */
export function buttons(label, ...others) {
  const close = (/** @type {Event} */ e) => /** @type {Element} */ (e.target).closest('dialog')?.close();
  return h(
    'div',
    { key: 'buttons', class: 'buttons' },
    h('button', { key: 'close', type: 'button', onclick: close }, label),
    others,
  );
}

/**
 * Shows a form, and resolves to its fields when it is submitted, or to null when it is closed.
 * @param {string} title @param {Some[]} content @param {string} label of the main button @param {string} [id]
 * @returns {Promise<FormData | null>}
 */
export function askUser(title, content, label, id) {
  /** @type {FormData | null} */
  let fields = null;
  /** @param {SubmitEvent} e */
  const onSubmit = (e) => {
    e.preventDefault();
    fields = new FormData(/** @type {HTMLFormElement} */ (e.target));
    dialog.close();
  };
  const form = h('form', { onsubmit: onSubmit }, content, buttons('Cancel', h('button', { class: 'main' }, label)));
  const dialog = new Dialog(title, [form], id);
  return new Promise((resolve) => dialog.element.addEventListener('close', () => resolve(fields), { once: true }));
}

/** Asks for the token and keeps it. Resolves to false if none was given. @param {string} why */
export async function askToken(why) {
  const input = {
    name: 'token',
    type: 'password',
    required: true,
    pattern: '[!-~ ]+',
    autocomplete: 'off',
    autofocus: true,
  };
  const content = [
    h('p', null, why),
    h('label', null, 'The first line of http.token_file, or of http.token in state_dir ', h('input', input)),
    h('p', { class: 'note' }, 'It stays in this tab until you close it.'),
  ];
  const fields = await askUser('Token', content, 'Go on', 'token');
  if (fields) setToken(String(fields.get('token')).trim());
  render(byId('token'), []);
  return fields !== null;
}

/** A member that does not lead may show the result of a command so much later than its answer. */
const SETTLES_MS = 5000;
/** What the bar's message depends on. @type {{holds: (s: Sample) => boolean, at: number, seen: boolean} | null} */
let condition = null;

function dismiss() {
  condition = null;
  render(byId('told'), []);
}

/** @param {string} text @param {'ok' | 'warn' | 'bad'} level @param {(s: Sample) => boolean} [holds] the bar goes when this no longer does */
export function tell(text, level, holds) {
  condition = holds ? { holds, at: Date.now(), seen: false } : null;
  const close = h(
    'button',
    { type: 'button', class: 'quiet', 'aria-label': 'Close this message', onclick: dismiss },
    'Close',
  );
  render(byId('told'), [h('p', null, h('span', { class: `mark ${level}` }, text), ' ', close)]);
}

export function draw() {
  const s = state.sample;
  if (!condition || !s) return;
  if (condition.holds(s)) condition.seen = true;
  else if (condition.seen || s.at - condition.at > SETTLES_MS) dismiss();
}
