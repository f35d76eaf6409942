// The routing rules in their order, with their counts. The section is hidden while there are none.

import { byId, h, render, table } from './dom.js';
import { count } from './format.js';
import { List } from './list.js';
import { state } from './state.js';

/** @typedef {import('./state.js').Rule} Rule */

/** A narrow window shows only the first two. @type {[string, (r: Rule) => number][]} */
const COUNTS = [
  ['Requests', (r) => r.requests],
  ['On the primary', (r) => r.primary],
  ['Refused', (r) => r.refused],
  ['Waited at the cap', (r) => r.waited],
  ['Rejected at the cap', (r) => r.rejected],
  ['Timeouts', (r) => r.timeouts],
];

const list = new List('rules', 8, draw);

/** @param {number} column */
const classOf = (column) => (column < 2 ? 'num' : 'num wide');

/** @param {Rule} r */
function row(r) {
  return h(
    'tr',
    { key: r.rule },
    h(
      'th',
      { scope: 'row' },
      r.rule,
      r.shadowed_by && h('span', { class: 'mark warn' }, ` never matches: ${r.shadowed_by} comes first`),
      h('span', { class: 'sub' }, `${r.matches || 'everything'} → ${r.actions || 'no change'}`),
    ),
    COUNTS.map(([, of], i) => h('td', { class: classOf(i) }, count(of(r)))),
  );
}

export function draw() {
  const shown = list.choose(state.rules, (r) => `${r.rule} ${r.matches} ${r.actions}`);
  const head = Object.fromEntries(COUNTS.map(([title], i) => [title, classOf(i)]));
  byId('rules').hidden = state.rules.length === 0;
  render(/** @type {Element} */ (byId('rules').lastElementChild), [
    list.head(),
    table({ Rule: '', ...head }, shown.map(row)),
    list.foot(),
  ]);
}
