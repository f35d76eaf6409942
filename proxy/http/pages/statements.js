// Statements that ran on the primary: why, and what would change that.

import { byId, h, render, table } from './dom.js';
import { clusterOf } from './findings.js';
import { count } from './format.js';
import { List } from './list.js';
import { chosen, state } from './state.js';

/** @typedef {import('./state.js').Statement} Statement */

/** Classes of writes and commands. They would bury the reads, which a change can move. */
const NO_READS = new Set(['dml', 'into', 'copy', 'utility', 'transaction', 'session']);

const list = new List('statements', 8, draw);
let withWrites = false;

/** @param {Statement} s */
const why = (s) => [s.primary_reason, s.primary_cause, s.primary_token].filter(Boolean).join(' · ');

/** The reason in words, from SHOW ROUTES. @param {Statement} s */
function meaning(s) {
  const row = s.primary_cause ? `class ${s.primary_cause}` : s.primary_reason;
  return state.sample?.routes.find((r) => r.reason === row)?.meaning;
}

/** @param {Statement} s */
function row(s) {
  return h(
    'tr',
    null,
    h(
      'th',
      { scope: 'row' },
      h('code', null, s.statement),
      h('span', { class: 'sub' }, `${s.database} / ${s.user}, id ${s.id}`),
    ),
    h('td', { class: 'num bar', vars: { '--part': s.primary / s.calls } }, `${count(s.primary)} of ${count(s.calls)}`),
    h('td', null, why(s), h('span', { class: 'sub' }, meaning(s))),
    h('td', null, s.primary_advice),
  );
}

/** @param {Event} e */
function onWithWrites(e) {
  withWrites = /** @type {HTMLInputElement} */ (e.target).checked;
  draw();
}

export function draw() {
  const sample = state.sample;
  if (!sample) return;
  const sorted = state.statements
    .filter((s) => s.primary > 0 && (withWrites || !NO_READS.has(s.primary_cause ?? '')))
    .filter((s) => chosen(clusterOf(sample, s.database)))
    .sort((a, b) => b.primary - a.primary);
  const shown = list.choose(sorted, (s) => `${s.statement} ${s.id} ${s.database} ${s.user} ${why(s)}`);
  const head = { Statement: '', 'Calls on the primary': 'num', Why: '', 'What would change that': '' };
  render(/** @type {Element} */ (byId('statements').lastElementChild), [
    list.head(),
    h(
      'label',
      { key: 'writes', class: 'note' },
      h('input', { type: 'checkbox', checked: withWrites, onchange: onWithWrites }),
      ' also writes and commands',
    ),
    sorted.length
      ? table(head, shown.map(row))
      : h('p', { key: 'none', class: 'note' }, `No ${withWrites ? 'statement' : 'read'} has run on the primary.`),
    list.foot(),
  ]);
}
