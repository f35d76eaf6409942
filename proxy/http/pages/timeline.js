// What happened: the cluster's changes of the primary, and the events of this member.

import { isOpen, outcome } from './changes.js';
import { byId, h, render } from './dom.js';
import { parseTime, plural, sentence, when } from './format.js';
import { List } from './list.js';
import { chosen, state } from './state.js';

/** @typedef {import('./state.js').Event_} Event_ */
/** @typedef {import('./state.js').Change} Change */

/** The steps of a change, which has a line of its own, and the output of node_command. */
const NOISE =
  /^(epoch\.published|node\.output|switchover\.(preparing|started|demoted|done|aborted)|failover\.(detected|held|drained|chosen|promote\.sent|promoted|announced|repointed|loss|done|aborted|holding|revoking|choosing|catchup|promoting|announcing|repointing|steady|waiting|aborting))$/;

const changes = new List('changes', 5, draw);
const list = new List('events', 25, draw);
let noise = false;

/** @param {Change} c */
function changeRow(c) {
  const level = isOpen(c) ? 'warn' : c.state === 'done' && !c.loss ? 'ok' : 'bad';
  const cluster = (state.sample?.clusters.length ?? 0) > 1 ? ` of ${c.cluster}` : '';
  return h(
    'li',
    { class: 'change' },
    h('time', { datetime: parseTime(c.time).toISOString() }, when(parseTime(c.time))),
    h(
      'div',
      null,
      h('span', { class: `mark ${level}` }, sentence(`${c.kind}${cluster}: ${outcome(c)}`), c.loss && ` It ${c.loss}.`),
    ),
  );
}

/** @type {Record<string, string>} */
const LEVELS = { error: 'bad', warning: 'warn' };
/** The way back of a node stands out like a change of the primary. */
const REPAIR = /^(repair\.|rejoin\.wal_kept$)/;

/** @typedef {Event_ & {again: number}} Repeated */

/** The same message again and again is one line with the latest time. The newest come first. @param {Event_[]} rows */
function fold(rows) {
  /** @type {Map<string, Repeated>} */
  const known = new Map();
  for (const row of rows) {
    // A failover that loses writes has one such event for each session.
    const key = `${row.event} ${row.cluster} ${row.event === 'floor.lost' ? '' : row.message}`;
    const before = known.get(key);
    if (before) before.again++;
    else known.set(key, { ...row, again: 0 });
  }
  return [...known.values()];
}

/** @param {Repeated} e */
function eventRow(e) {
  const repair = REPAIR.test(e.event);
  const level = LEVELS[e.level] ?? (e.event === 'repair.done' ? 'ok' : repair ? 'info' : '');
  return h(
    'li',
    { key: String(e.id), class: repair ? 'repair' : '' },
    h('time', { datetime: e.time }, when(parseTime(e.time))),
    h(
      'div',
      null,
      h('span', { class: level && `mark ${level}` }, repair ? `Repair: ${e.message}` : e.message),
      h('span', { class: 'sub' }, e.event, e.again ? `, and ${plural(e.again, 'time')} before` : ''),
    ),
  );
}

function drawChanges() {
  const all = state.sample?.changes.filter((c) => chosen(c.cluster)).sort((a, b) => a.age_ms - b.age_ms) ?? [];
  const shown = changes.choose(all, (c) => Object.values(c).join(' '));
  byId('changes').hidden = all.length === 0;
  render(/** @type {Element} */ (byId('changes').lastElementChild), [
    changes.head(),
    h('ol', { key: 'list', class: 'events' }, shown.map(changeRow)),
    changes.foot(),
  ]);
}

export function draw() {
  drawChanges();
  const seen = state.events.filter((e) => chosen(e.cluster) && (noise || !NOISE.test(e.event)));
  const shown = list.choose(fold(seen.reverse()), (e) => Object.values(e).join(' '));
  /** @param {Event} e */
  const onNoise = (e) => {
    noise = /** @type {HTMLInputElement} */ (e.target).checked;
    draw();
  };
  render(/** @type {Element} */ (byId('timeline').lastElementChild), [
    list.head(),
    h('ol', { key: 'list', class: 'events' }, shown.map(eventRow)),
    list.foot(),
    (state.sample?.members.length ?? 0) > 0 &&
      h('p', { key: 'whose', class: 'note' }, 'These are the events of the member that shows this page.'),
    h('label', { key: 'noise', class: 'note' }, h('input', { type: 'checkbox', onchange: onNoise }), ' every step'),
  ]);
}
