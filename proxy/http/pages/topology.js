// The nodes of each cluster: roles, lag, traffic, and what can be done with them.

import { act, confirmAndAct } from './actions.js';
import { isChanging } from './changes.js';
import { byId, h, render } from './dom.js';
import { bytes, duration, plural, rate, sentence } from './format.js';
import { List } from './list.js';
import { chosen, nodeRates, state } from './state.js';
import { openSwitchover } from './switchover.js';

/** @typedef {import('./state.js').Node_} Node_ */
/** @typedef {import('./state.js').Cluster} Cluster */

/** With more clusters than this, only what matters is shown of each. */
const BRIEF = 3;
const list = new List('nodes', 60, draw);

/** Draws the whole page. @type {() => void} */
let redraw = draw;
/** @param {() => void} all */
export function start(all) {
  redraw = all;
}

/** Level, mark and words for the state of a node. @param {Node_} n @param {Cluster} c */
function judge(n, c) {
  if (n.node === c.writer && !c.can_write) return { level: 'bad', text: `takes no writes: ${c.write_because}` };
  if (n.node === c.writer)
    return { level: 'ok', text: n.state === 'ok' ? 'takes writes' : `takes writes, but is ${n.state}` };
  if (n.repair && !/^(leader|left-alone)$/.test(n.repair))
    return {
      level: n.repair === 'needs-rebuild' ? 'bad' : 'warn',
      text: `${n.repair.replace('-', ' ')}${n.repair_percent === null ? '' : ` ${n.repair_percent} %`}`,
    };
  if (n.state === 'down') return { level: 'bad', text: `down: ${n.reason}` };
  if (n.drained) return { level: 'info', text: 'drained' };
  if (!n.readable) return { level: 'warn', text: `no reads: ${n.reason}` };
  if (n.state !== 'ok') return { level: 'warn', text: `${n.state}: ${n.reason}` };
  return { level: 'ok', text: n.share === '100%' ? 'takes reads' : `takes reads, ${n.share} of its share` };
}

/** @param {Node_} n @param {Cluster} c */
function drain(n, c) {
  const others = state.sample?.nodes.filter(
    (o) => o.cluster === n.cluster && o.readable && ![n.node, c.writer].includes(o.node),
  );
  const effect = [
    `${n.node} gets no new reads. It also leaves the quorum, and a failover does not promote it, until you take it back.`,
    others?.length
      ? `${plural(others.length, 'other replica serves', 'other replicas serve')}: ${others.map((o) => o.node).join(', ')}.`
      : 'No other replica serves. Commits may then be on the primary alone, and no failover may be possible.',
  ];
  return confirmAndAct(`Drain ${n.node}`, effect, 'drain', { node: n.node, cluster: n.cluster });
}

/** @param {Node_} n @param {Cluster} c */
function drainButton(n, c) {
  const onClick = () => (n.drained ? act('undrain', { node: n.node, cluster: n.cluster }) : drain(n, c));
  const label = n.drained ? `Take back ${n.node}` : `Drain ${n.node}`;
  return h(
    'button',
    { type: 'button', class: 'quiet do', 'aria-label': label, onclick: onClick },
    n.drained ? 'Take back' : 'Drain…',
  );
}

/** @param {Node_} n @param {Cluster} c @param {number} reads of all its nodes */
function row(n, c, reads) {
  const { level, text } = judge(n, c);
  const r = nodeRates(n);
  const writer = n.node === c.writer;
  const lag = writer ? '' : n.lag_ms === null ? 'unknown' : duration(n.lag_ms);
  return h(
    'tr',
    { key: `${n.cluster} ${n.node}`, class: writer ? 'writer' : '' },
    h(
      'th',
      {
        scope: 'row',
        title: `${n.host}:${n.port}${n.zone ? `, zone ${n.zone}` : ''}, PostgreSQL ${n.server_version ?? 'unknown'}`,
      },
      n.node,
      h('span', { class: 'role' }, writer ? 'primary' : n.role === 'primary' ? 'old primary' : n.role),
    ),
    h('td', null, h('span', { class: `mark ${level}` }, text), !writer && drainButton(n, c)),
    h('td', { class: 'num' }, lag, !writer && n.lag_bytes ? h('span', { class: 'sub' }, bytes(n.lag_bytes)) : null),
    h('td', { class: 'num bar', vars: { '--part': reads && r.reads ? r.reads / reads : 0 } }, rate(r.reads)),
    h('td', { class: 'num' }, rate(r.writes)),
    h('td', { class: 'num wide' }, n.in_flight),
    h('td', { class: 'num wide' }, n.servers),
  );
}

/** @param {Cluster} c */
function facts(c) {
  const quorum = c.quorum ? `commits wait for ${c.quorum}` : c.safe_because;
  const hosts = c.host_loss_because ? ` ${sentence(c.host_loss_because)}` : '';
  return `Failover: ${c.mode}, ${c.failover_possible ? 'possible' : 'not possible'}: ${c.because}. Now ${quorum}.${hosts} Timeline ${c.timeline}.`;
}

/** The primary first, then who has trouble. @param {Node_} n @param {Cluster} c */
function rank(n, c) {
  return n.node === c.writer ? 0 : n.state === 'down' || !n.readable ? 1 : 2;
}

/** Of many clusters, replicas without trouble are one line. @param {Cluster} c @param {Node_[]} calm */
function summary(c, calm) {
  const lag = Math.max(...calm.map((n) => n.lag_ms ?? 0));
  const open = () => {
    state.cluster = c.cluster;
    redraw();
  };
  return h(
    'tr',
    { key: 'calm' },
    h(
      'th',
      { scope: 'row' },
      h('button', { type: 'button', class: 'quiet', onclick: open }, plural(calm.length, 'more replica')),
    ),
    h('td', null, h('span', { class: 'mark ok' }, calm.length === 1 ? 'takes reads' : 'take reads')),
    h('td', { class: 'num' }, duration(lag)),
    h('td', { class: 'num' }, rate(calm.reduce((sum, n) => sum + (nodeRates(n).reads ?? 0), 0))),
    h('td', { class: 'wide', colspan: 3 }),
  );
}

/** @param {Cluster} c @param {Node_[]} nodes @param {boolean} brief */
function group(c, nodes, brief) {
  const mine = nodes.filter((n) => n.cluster === c.cluster);
  if (!mine.length) return null;
  const calm = brief ? mine.filter((n) => rank(n, c) === 2 && !n.drained) : [];
  const busy = state.sample && isChanging(state.sample, c.cluster);
  const reads = mine.reduce((sum, n) => sum + (nodeRates(n).reads ?? 0), 0);
  return h(
    'tbody',
    { key: c.cluster },
    h(
      'tr',
      { class: 'cluster' },
      h(
        'th',
        { colspan: 7, scope: 'rowgroup' },
        h('span', { class: 'name' }, c.cluster),
        h('span', { class: 'facts' }, facts(c)),
        h(
          'button',
          { type: 'button', disabled: busy, onclick: () => openSwitchover(c.cluster) },
          c.writer ? 'Switch over…' : 'Fail over…',
        ),
      ),
    ),
    mine.filter((n) => !calm.includes(n)).map((n) => row(n, c, reads)),
    calm.length > 0 && summary(c, calm),
  );
}

export function draw() {
  const s = state.sample;
  if (!s) return;
  const clusters = s.clusters.filter((c) => chosen(c.cluster));
  const brief = clusters.length > BRIEF && !list.filter;
  const sorted = clusters.flatMap((c) =>
    s.nodes.filter((n) => n.cluster === c.cluster).sort((a, b) => rank(a, c) - rank(b, c)),
  );
  const nodes = list.choose(
    sorted,
    (n) => `${n.cluster} ${n.node} ${n.host} ${n.zone} ${n.role} ${n.state} ${n.reason}`,
  );
  render(/** @type {Element} */ (byId('nodes').lastElementChild), [
    list.head(),
    h(
      'table',
      { key: 'table' },
      h(
        'thead',
        null,
        h(
          'tr',
          null,
          h('th', { scope: 'col' }, 'Node'),
          h('th', { scope: 'col' }, 'State'),
          h('th', { scope: 'col', class: 'num' }, 'Lag'),
          h('th', { scope: 'col', class: 'num' }, 'Reads/s'),
          h('th', { scope: 'col', class: 'num' }, 'Writes/s'),
          h('th', { scope: 'col', class: 'num wide' }, 'Running'),
          h('th', { scope: 'col', class: 'num wide' }, 'Connections'),
        ),
      ),
      clusters.map((c) => group(c, nodes, brief)),
    ),
    list.foot(),
  ]);
}
