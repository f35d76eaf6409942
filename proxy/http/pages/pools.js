// Pools, those whose clients wait first; and, for one of them, what its clients wait for.

import { byId, h, render, table } from './dom.js';
import { clusterOf } from './findings.js';
import { count, duration } from './format.js';
import { List } from './list.js';
import { chosen, state } from './state.js';

/** @typedef {import('./state.js').Pool} Pool */

const LONGEST = 5;
const list = new List('pools', 12, draw);
/** The key of the pool whose details are shown. */
let opened = '';

/** @param {Pool} p */
const keyOf = (p) => JSON.stringify([p.database, p.user]);
/** @param {Pool} p */
const waited = (p) => p.maxwait * 1000 + p.maxwait_us / 1000;

/** @param {Pool} p */
function toggle(p) {
  opened = opened === keyOf(p) ? '' : keyOf(p);
  draw();
}

/** What waits_for says, for people. @type {Record<string, string>} */
const WAITS = {
  paused: 'the database is paused: RESUME it',
  pool_size:
    'all pool_size server connections are in use: look for slow statements or long transactions, or raise pool_size',
  max_user_connections: 'the user has max_user_connections',
  max_db_connections: 'the database has max_db_connections',
  node_headroom: 'the node has no free connection: raise its max_connections, or lower pool_size',
  server_login_retry: 'the last login to the node failed: see the events',
  lock: 'a lock on the server: “What runs now” names its holder',
  login: 'a new server connection is being opened',
};

/** @param {Pool} p */
function details(p) {
  const clients = (state.sample?.activity ?? [])
    .filter((a) => a.database === p.database && a.user === p.user && (a.state === 'waiting' || a.blocked_by))
    .sort((a, b) => (b.age_ms ?? 0) - (a.age_ms ?? 0));
  if (!clients.length) return 'No client waits now.';
  /** @type {Map<string, number>} */
  const reasons = new Map();
  for (const c of clients) {
    const why = c.blocked_by ? 'lock' : (c.waits_for ?? '');
    reasons.set(why, (reasons.get(why) ?? 0) + 1);
  }
  return [
    h(
      'ul',
      null,
      [...reasons]
        .sort((a, b) => b[1] - a[1])
        .map(([why, n]) => h('li', { key: why }, `${count(n)} × ${WAITS[why] ?? why}`)),
    ),
    h(
      'p',
      { class: 'note' },
      'The longest: ',
      clients
        .slice(0, LONGEST)
        .map(
          (c, i) =>
            `${i ? '; ' : ''}${duration(c.age_ms)} ${c.application_name || 'no application_name'} from ${c.addr} (${c.client})`,
        ),
    ),
  ];
}

/** @param {Pool} p */
function rows(p) {
  const key = keyOf(p);
  const wait = waited(p);
  return [
    h(
      'tr',
      { key, class: p.cl_waiting ? 'waits' : '' },
      h(
        'th',
        { scope: 'row' },
        h(
          'button',
          {
            type: 'button',
            class: 'row',
            'aria-expanded': opened === key ? 'true' : 'false',
            onclick: () => toggle(p),
          },
          `${p.database} / ${p.user}`,
        ),
      ),
      h('td', { class: 'num' }, count(p.cl_active)),
      h(
        'td',
        { class: 'num' },
        p.cl_waiting ? h('span', { class: `mark ${wait >= 1000 ? 'warn' : 'info'}` }, count(p.cl_waiting)) : 0,
      ),
      h('td', { class: 'num' }, p.cl_waiting ? duration(Math.round(wait)) : ''),
      h('td', { class: 'num wide' }, `${p.sv_active} of ${p.sv_active + p.sv_idle + p.sv_login}`),
    ),
    opened === key && h('tr', { key: `${key} open`, class: 'open' }, h('td', { colspan: 5 }, details(p))),
  ];
}

export function draw() {
  const s = state.sample;
  if (!s) return;
  const sorted = s.pools
    .filter((p) => chosen(clusterOf(s, p.database)))
    .sort((a, b) => b.cl_waiting - a.cl_waiting || b.sv_active - a.sv_active || b.cl_active - a.cl_active);
  const pools = list.choose(sorted, (p) => `${p.database} ${p.user}`);
  const head = {
    'Database / user': '',
    Clients: 'num',
    Waiting: 'num',
    'Longest wait': 'num',
    'Connections in use': 'num wide',
  };
  render(/** @type {Element} */ (byId('pools').lastElementChild), [
    list.head(),
    sorted.length ? table(head, pools.map(rows)) : h('p', { key: 'none', class: 'note' }, 'No client has come yet.'),
    list.foot(),
  ]);
}
