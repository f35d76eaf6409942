// What reads are promised, how many of them replicas serve, and what keeps the rest on the primary.

import { byId, h, render, table } from './dom.js';
import { count, sentence } from './format.js';
import { List } from './list.js';
import { chosen, state } from './state.js';

const list = new List('reasons', 8, draw);

/** @param {import('./state.js').Cluster} c */
function summary(c) {
  const share = state.reads.find((r) => r.cluster === c.cluster)?.recent_replica_percent ?? null;
  const notes = [
    sentence(c.promise_because),
    c.wal_stream_because && `No WAL stream: ${c.wal_stream_because}`,
    c.wal_stream_advice && `For more reads on replicas: ${c.wal_stream_advice}`,
  ];
  return h(
    'p',
    null,
    h('strong', null, `${c.cluster}: `, share === null ? 'no reads' : `${share} % on replicas`),
    notes.map((text) => text && h('span', { class: 'sub' }, text)),
  );
}

/** @param {import('./state.js').Reason} r */
function title(r) {
  return [r.reason, r.not_lent, r.object].filter(Boolean).join(' · ');
}

/** @param {import('./state.js').Reason} r */
function row(r) {
  return h(
    'tr',
    null,
    h('th', { scope: 'row' }, title(r), h('span', { class: 'sub' }, r.database)),
    h('td', { class: 'num' }, count(r.recent_reads)),
    h('td', { class: 'num' }, `${count(Math.round(r.recent_time_us / 1000))} ms`),
    h('td', null, r.advice),
  );
}

export function draw() {
  const recent = state.reasons.filter((r) => r.recent_reads > 0 && chosen(r.cluster));
  recent.sort((a, b) => a.time_rank - b.time_rank);
  const shown = list.choose(recent, (r) => [title(r), r.database].join(' '));
  render(/** @type {Element} */ (byId('reads').lastElementChild), [
    state.sample?.clusters.filter((c) => chosen(c.cluster)).map(summary),
    list.head(),
    recent.length > 0 &&
      table({ 'Why on the primary': '', Reads: 'num', Time: 'num', 'What would change that': '' }, shown.map(row)),
    list.foot(),
  ]);
}
