// The statements and open transactions of all members, those that block others first.

import { confirmAndAct } from './actions.js';
import { byId, h, render, table } from './dom.js';
import { whoIs } from './findings.js';
import { duration, plural, sentence } from './format.js';
import { List } from './list.js';
import { chosen, state } from './state.js';

/** @typedef {import('./state.js').Activity} Activity */

const list = new List('sessions', 8, draw);

/** @param {Activity} a */
const lastStatement = (a) => `Its statement: ${a.statement ?? 'unknown'}`;

/** @param {Activity} a */
export function endClient(a) {
  const effect = `This closes the connection of ${whoIs(a)}. Its transaction is rolled back, and its locks are released.`;
  return confirmAndAct(`End ${a.client}`, [effect, lastStatement(a)], 'kill_client', { id: a.client });
}

/** @param {Activity} a */
function cancelStatement(a) {
  const effect = `The statement that ${whoIs(a)} runs when you confirm gets an error. The connection stays.`;
  return confirmAndAct(`Interrupt ${a.client}`, [effect, lastStatement(a)], 'cancel_client', { id: a.client });
}

/** @param {string} label @param {Activity} a @param {(a: Activity) => void} action */
function button(label, a, action) {
  return h(
    'button',
    { key: label, type: 'button', class: 'quiet', 'aria-label': `${label} ${a.client}`, onclick: () => action(a) },
    `${label}…`,
  );
}

/** @param {Activity} a */
function row(a) {
  const origin = [a.application_name, a.database && `${a.database} / ${a.user}`, a.addr].filter(Boolean).join(', ');
  const runs = a.state === 'active' || a.state === 'waiting';
  return h(
    'tr',
    { key: a.client },
    h(
      'th',
      { scope: 'row' },
      a.client,
      h('span', { class: 'sub' }, origin),
      button('End', a, endClient),
      ' ',
      runs && button('Interrupt', a, cancelStatement),
    ),
    h(
      'td',
      null,
      a.blocks > 0 && h('span', { class: 'mark warn' }, `blocks ${plural(a.blocks, 'session')}`),
      h('span', { class: 'state' }, `${a.state ?? 'open'}${a.node ? ` on ${a.node}` : ''} for ${duration(a.age_ms)}`),
      a.transaction_ms !== null && h('span', { class: 'sub' }, `transaction: ${duration(a.transaction_ms)}`),
      a.waits_for &&
        h('span', { class: 'sub' }, `waits for ${a.waits_for}${a.blocked_by ? ` of ${a.blocked_by}` : ''}`),
    ),
    h('td', null, h('code', null, a.statement)),
  );
}

export function draw() {
  const s = state.sample;
  if (!s) return;
  const all = s.activity.filter((a) => chosen(a.cluster));
  const shown = list.choose(all, (a) => Object.values(a).join(' '));
  render(/** @type {Element} */ (byId('activity').lastElementChild), [
    list.head(),
    all.length
      ? table({ Client: '', State: '', Statement: '' }, shown.map(row))
      : h('p', { key: 'none', class: 'note' }, 'No statement runs, and no transaction is open.'),
    s.silent.length > 0 && h('p', { key: 'silent', class: 'note' }, sentence(`no answer from ${s.silent.join(', ')}`)),
    list.foot(),
  ]);
}
