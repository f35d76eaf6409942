// What happened: each change of the primary with its steps, and all other events.

import { byId, h, render } from './dom.js';
import { duration, parseTime, plural, when } from './format.js';
import { List } from './list.js';
import { chosen, state } from './state.js';

/** @typedef {import('./state.js').Event_} Event_ */
/** @typedef {{id: number, cluster: string | null, events: Event_[], end: Event_ | null}} Change */

const BEGINS = new Set(['failover.detected', 'switchover.started']);
const ENDS = /^(failover|switchover)\.(done|aborted|refused)$/;
/** What is worth a mark between begin and end. @type {Record<string, string>} */
const STEPS = {
  'failover.held': 'writes held',
  'failover.chosen': 'candidate chosen',
  'failover.promote.sent': 'promotion sent',
  'failover.promoted': 'promoted',
  'failover.announced': 'writes go on',
};
/** Steps of the machine and the output of node_command, told by the others. */
const NOISE =
  /^(epoch\.published|node\.output|failover\.(holding|revoking|choosing|catchup|promoting|announcing|repointing|steady|waiting|aborting))$/;

/** @param {Change | Event_} x @returns {x is Change} */
const isChange = (x) => 'events' in x;

const list = new List('events', 25, draw);
let noise = false;

/** Changes of the primary, the oldest first, and the events that belong to none. @param {Event_[]} events */
export function changes(events) {
  /** @type {Map<string | null, Change>} */
  const running = new Map();
  /** @type {(Change | Event_)[]} */
  const out = [];
  for (const e of events) {
    const change = running.get(e.cluster);
    if (BEGINS.has(e.event) && !change) {
      const begun = { id: e.id, cluster: e.cluster, events: [e], end: null };
      running.set(e.cluster, begun);
      out.push(begun);
    } else if (change && /^(failover|switchover|fence|node\.role)/.test(e.event)) {
      change.events.push(e);
      if (!ENDS.test(e.event)) continue;
      change.end = e;
      running.delete(e.cluster);
    } else {
      out.push(e);
    }
  }
  return out;
}

/** @param {Change} c */
function changeRow(c) {
  const first = c.events[0];
  const begin = parseTime(first.time).getTime();
  const after = (/** @type {Event_} */ e) => parseTime(e.time).getTime() - begin;
  const level = !c.end ? 'warn' : c.end.event.endsWith('.done') ? 'ok' : 'bad';
  const kind = first.event.startsWith('switchover') ? 'Switchover' : 'Failover';
  return h(
    'li',
    { key: `change ${c.id}`, class: 'change' },
    h('time', { datetime: first.time }, when(new Date(begin))),
    h(
      'div',
      null,
      h(
        'span',
        { class: `mark ${level}` },
        c.end
          ? `${kind}: ${c.end.message}, ${duration(after(c.end))}`
          : `${kind} runs: ${c.events[c.events.length - 1].message}`,
      ),
      h(
        'ol',
        { class: 'steps' },
        c.events
          .filter((e) => STEPS[e.event])
          .map((e) =>
            h(
              'li',
              { key: e.event, title: e.message },
              `${STEPS[e.event]} `,
              h('span', null, `+${duration(after(e))}`),
            ),
          ),
      ),
    ),
  );
}

/** @type {Record<string, string>} */
const LEVELS = { error: 'bad', warning: 'warn' };
/** The way back of a node stands out like a change of the primary. */
const REPAIR = /^(repair\.|rejoin\.wal_kept$)/;

/** @typedef {Event_ & {again: number}} Repeated */

/** The same message again and again is one line with the latest time. The newest come first. @param {(Change | Event_)[]} rows */
function fold(rows) {
  /** @type {Map<string, Repeated>} */
  const known = new Map();
  /** @type {(Change | Repeated)[]} */
  const out = [];
  for (const row of rows) {
    if (isChange(row)) {
      known.clear();
      out.push(row);
      continue;
    }
    // A failover that loses writes has one such event for each session.
    const key = `${row.event} ${row.cluster} ${row.event === 'floor.lost' ? '' : row.message}`;
    const before = known.get(key);
    if (before) {
      before.again++;
      continue;
    }
    const first = { ...row, again: 0 };
    known.set(key, first);
    out.push(first);
  }
  return out;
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

export function draw() {
  const seen = state.events.filter((e) => chosen(e.cluster) && (noise || !NOISE.test(e.event)));
  const all = fold(changes(seen).reverse());
  const shown = list.choose(all, (x) =>
    (isChange(x) ? x.events : [x])
      .map((e) => `${e.event} ${e.level} ${e.cluster ?? ''} ${e.node ?? ''} ${e.message}`)
      .join(' '),
  );
  /** @param {Event} e */
  const onNoise = (e) => {
    noise = /** @type {HTMLInputElement} */ (e.target).checked;
    draw();
  };
  render(/** @type {Element} */ (byId('timeline').lastElementChild), [
    list.head(),
    h(
      'ol',
      { key: 'list', class: 'events' },
      shown.map((x) => (isChange(x) ? changeRow(x) : eventRow(x))),
    ),
    list.foot(),
    h('label', { key: 'noise', class: 'note' }, h('input', { type: 'checkbox', onchange: onNoise }), ' every step'),
  ]);
}
