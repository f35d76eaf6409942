// What the page knows: the latest answers, and rates and series made from counters. Asks as often as the daemon answers easily.

import { Refused, show, follow } from './api.js';
import { clusterOf } from './findings.js';

/**
 * Rows as the console has them (doc/console.md).
 * @typedef {{cluster: string, epoch: number, timeline: number, writer: string | null, mode: string, failover_possible: boolean, because: string,
 *   nodes: number, quorum: string | null, failover_safe: boolean, safe_because: string, verdict: string, advice: string | null,
 *   can_write: boolean, write_reason: string, write_because: string, failover_reason: string, accepts_logins: boolean,
 *   two_primaries: string | null, refused_sessions: string | null, lost_commits: string | null, reindex: string | null,
 *   last_primary: string | null, last_primary_because: string | null, archive_backlog: string | null, promise_because: string,
 *   host_loss_because: string | null, wal_stream_because: string | null, wal_stream_advice: string | null}} Cluster
 * @typedef {{cluster: string, node: string, host: string, port: number, role: string, state: string, readable: boolean, reason: string,
 *   timeline: number | null, lag_ms: number | null, lag_bytes: number | null, zone: string, server_version: string | null, reads: number,
 *   writes: number, in_flight: number, servers: number, share: string, drained: boolean, repair: string | null,
 *   repair_percent: number | null, repair_note: string | null, repair_error: string | null, differs: string | null,
 *   node_command_error: string | null, collation: string | null, replaced_files: string | null, warning: string | null}} Node_
 * @typedef {{database: string, state: string, since: string, since_ms: number}} Pause
 * @typedef {{cluster: string, state: string, since_ms: number | null, deadline_ms: number | null, writer: string | null,
 *   candidate: string | null, reason: string, planned_in_ms: number | null, repairs: boolean}} Failover
 * @typedef {{cluster: string, time: string, age_ms: number, kind: string, state: string, old_primary: string | null,
 *   new_primary: string | null, held_ms: number | null, took_ms: number | null, reason: string | null, loss: string | null}} Change
 * @typedef {{cluster: string, member: string, address: string, here: boolean, decides: boolean, state: string, version: string,
 *   reason: string | null, if_lost: string | null}} Member
 * @typedef {{client: string, member: string | null, cluster: string, database: string | null, user: string | null,
 *   application_name: string | null, addr: string | null, node: string | null, state: string | null, age_ms: number | null,
 *   transaction_ms: number | null, waits_for: string | null, blocked_by: string | null, blocks: number, blocks_ms: number,
 *   statement: string | null}} Activity
 * @typedef {{database: string, user: string, cl_active: number, cl_waiting: number, sv_active: number, sv_idle: number, sv_login: number,
 *   maxwait: number, maxwait_us: number, pool_mode: string}} Pool
 * @typedef {{database: string, user: string, total_query_count: number, total_query_time: number, total_xact_count: number, total_wait_time: number}} Stats
 * @typedef {{reason: string, count: number, meaning: string}} Route
 * @typedef {{database: string, user: string, statement: string, id: string, calls: number, primary: number, primary_reason: string | null,
 *   primary_cause: string | null, primary_token: string | null, primary_advice: string | null}} Statement
 * @typedef {{rule: string, matches: string, actions: string, requests: number, primary: number, refused: number, waited: number,
 *   rejected: number, timeouts: number, in_flight: number, waiting: number, shadowed_by: string | null}} Rule
 * @typedef {{cluster: string, recent_replica_percent: number | null}} Reads
 * @typedef {{cluster: string, reason: string, database: string | null, object: string | null, advice: string, recent_reads: number,
 *   not_lent: string | null, recent_time_us: number, time_rank: number}} Reason
 * @typedef {{name: string, cluster: string}} Database
 * @typedef {{time: string, level: string, event: string, cluster: string | null, node: string | null, message: string, id: number}} Event_
 *
 * @typedef {{at: number, clusters: Cluster[], nodes: Node_[], pauses: Pause[], failover: Failover[], pools: Pool[], stats: Stats[],
 *   routes: Route[], databases: Database[], changes: Change[], members: Member[], activity: Activity[], silent: string[]}} Sample
 */

const PAUSE_MS = 2000;
const HIDDEN_MS = 30000;
/** A busy daemon is asked more seldom: so many times as long as its answer took, up to a limit. */
const SHARE = 4;
const PAUSE_MAX_MS = 10000;
const POINTS_MAX = 1800;
/** After not looking for so long, the daemon is asked for what happened meanwhile. */
const GAP_MS = 20000;
/** The lists of statements and rules can have megabytes, so they are fetched less often. */
const LONG_LISTS_MS = 10000;
const EVENTS_MAX = 1000;
/** Rates are of so long ago, so that they can be read. */
const RATE_MS = 6000;

/** @type {{link: 'starting' | 'live' | 'lost' | 'locked', since: number, error: string, sample: Sample | null, events: Event_[],
 *   statements: Statement[], rules: Rule[], reads: Reads[], reasons: Reason[], cluster: string}} */
export const state = {
  link: 'starting',
  since: Date.now(),
  error: '',
  sample: null,
  events: [],
  statements: [],
  rules: [],
  reads: [],
  reasons: [],
  cluster: '',
};

/** Samples of the last RATE_MS, the oldest first. @type {Sample[]} */
const recent = [];

/** @typedef {{reads: number, writes: number, query_ms: number | null, waiting: number, lag_ms: number | null}} Values */
/** @typedef {{at: number, clusters: Map<string, Values>}} Point */
/** @type {Point[]} */
export const series = [];

/** A counter's growth for each second; null if it began anew. @param {number | undefined} before @param {number} now @param {number} ms */
function grown(before, now, ms) {
  return before === undefined || now < before || ms <= 0 ? null : ((now - before) * 1000) / ms;
}

/** @param {Sample} s @param {Node_} n */
const findNode = (s, n) => s.nodes.find((o) => o.node === n.node && o.cluster === n.cluster);

/** Reads and writes of a node for each second. @param {Node_} n */
export function nodeRates(n) {
  const now = state.sample;
  const before = recent[0];
  if (!now || !before || before === now) return { reads: null, writes: null };
  const was = findNode(before, n);
  return {
    reads: grown(was?.reads, n.reads, now.at - before.at),
    writes: grown(was?.writes, n.writes, now.at - before.at),
  };
}

/** How often each reason decided lately, for each second. @param {Route} r */
export function routeRate(r) {
  const now = state.sample;
  const before = recent[0];
  if (!now || !before || before === now) return null;
  return grown(before.routes.find((o) => o.reason === r.reason)?.count, r.count, now.at - before.at);
}

/** Does the choice at the head of the page include this cluster? @param {string | null} cluster */
export function chosen(cluster) {
  return state.cluster === '' || cluster === null || cluster === state.cluster;
}

/** null if none is known. @param {(number | null)[]} values */
export function highest(values) {
  const known = values.filter((v) => v !== null);
  return known.length ? Math.max(...known) : null;
}

/** @param {Sample} before @param {Sample} now */
function addPoint(before, now) {
  const ms = now.at - before.at;
  /** @type {Point} */
  const point = { at: now.at, clusters: new Map() };
  for (const c of now.clusters) {
    let [reads, writes, queries, time, waiting] = [0, 0, 0, 0, 0];
    for (const n of now.nodes.filter((o) => o.cluster === c.cluster)) {
      const was = findNode(before, n);
      reads += grown(was?.reads, n.reads, ms) ?? 0;
      writes += grown(was?.writes, n.writes, ms) ?? 0;
    }
    for (const s of now.stats.filter((o) => clusterOf(now, o.database) === c.cluster)) {
      const was = before.stats.find((o) => o.database === s.database && o.user === s.user);
      queries += grown(was?.total_query_count ?? 0, s.total_query_count, ms) ?? 0;
      time += grown(was?.total_query_time ?? 0, s.total_query_time, ms) ?? 0;
    }
    for (const p of now.pools) if (clusterOf(now, p.database) === c.cluster) waiting += p.cl_waiting;
    const query_ms = queries > 0 ? time / queries / 1000 : null;
    const replicas = now.nodes.filter((n) => n.cluster === c.cluster && n.role === 'replica');
    point.clusters.set(c.cluster, { reads, writes, query_ms, waiting, lag_ms: highest(replicas.map((n) => n.lag_ms)) });
  }
  series.push(point);
  if (series.length > POINTS_MAX) series.shift();
}

/**
 * Puts what the daemon remembers of the last hour in place of the series.
 * @param {{at: number, lag_ms: number | null, counters: {cluster: string, reads: number, writes: number, queries: number, query_time: number, waiting: number}}[]} rows
 */
function recall(rows) {
  /** @type {Map<string, typeof rows[0]>} */
  const before = new Map();
  /** @type {Map<number, Point>} */
  const points = new Map();
  for (const row of rows) {
    const c = row.counters;
    const was = before.get(c.cluster);
    before.set(c.cluster, row);
    if (!was) continue;
    const each = (/** @type {'reads' | 'writes' | 'queries' | 'query_time'} */ k) =>
      grown(was.counters[k], c[k], (row.at - was.at) * 1000) ?? 0;
    const queries = each('queries');
    const point = points.get(row.at) ?? { at: row.at * 1000, clusters: new Map() };
    points.set(row.at, point);
    point.clusters.set(c.cluster, {
      reads: each('reads'),
      writes: each('writes'),
      query_ms: queries > 0 ? each('query_time') / queries / 1000 : null,
      waiting: c.waiting,
      lag_ms: row.lag_ms,
    });
  }
  series.splice(0, series.length, ...points.values());
}

const ALL = '?members=all';

/** The tables that may wait for another member are asked first, so that the others are not older. @returns {Promise<Sample>} */
async function ask() {
  /** @type {Set<string>} */
  const silent = new Set();
  const [nodes, pools, stats, routes, changes, activity] = await Promise.all(
    [`nodes${ALL}`, `pools${ALL}`, `stats_users${ALL}`, `routes${ALL}`, 'changes', 'activity'].map((t) =>
      show(t, silent),
    ),
  );
  const [clusters, members, pauses, failover, databases] = await Promise.all(
    ['clusters', 'members', 'pauses', 'failover', 'databases'].map((t) => show(t)),
  );
  const tables = { clusters, members, nodes, pauses, failover, changes, activity, pools, stats, routes, databases };
  return { at: Date.now(), silent: [...silent].sort(), ...tables };
}

/** Sums over other members are no measure of growth. @param {Sample} a @param {Sample} b */
function haveSameMembers(a, b) {
  /** @param {Sample} s */
  const counted = (s) =>
    s.members
      .filter((m) => m.state !== 'left' && !s.silent.includes(`member ${m.member}`))
      .map((m) => m.member)
      .sort()
      .join();
  return counted(a) === counted(b);
}

/** A slow answer to these must neither delay the sample, nor make the daemon look lost. */
async function fetchLongLists() {
  state.statements = await show('statements').catch(() => state.statements);
  state.rules = await show(`rules${ALL}`).catch(() => state.rules);
  state.reads = await show(`reads${ALL}`).catch(() => state.reads);
  state.reasons = await show(`primary_reads${ALL}`).catch(() => state.reasons);
}

/** @param {typeof state.link} link @param {string} [error] */
function setLink(link, error = '') {
  if (state.link !== link) state.since = Date.now();
  state.link = link;
  state.error = error;
}

let longListsAt = 0;

/** @param {() => void} onChange */
async function look(onChange) {
  try {
    const now = await ask();
    const before = state.sample;
    if (before && !haveSameMembers(before, now)) recent.length = 0;
    if (!document.hidden && (!before || now.at - before.at > GAP_MS)) recall(await show(`history${ALL}`));
    else if (before && haveSameMembers(before, now)) addPoint(before, now);
    if (!document.hidden && now.at - longListsAt >= LONG_LISTS_MS) {
      longListsAt = Infinity;
      fetchLongLists().then(() => {
        longListsAt = now.at;
        onChange();
      });
    }
    state.sample = now;
    recent.push(now);
    while (recent.length > 2 && now.at - recent[1].at >= RATE_MS) recent.shift();
    if (!now.clusters.some((c) => c.cluster === state.cluster)) state.cluster = '';
    setLink('live');
  } catch (e) {
    const r = /** @type {Refused} */ (e);
    recent.length = 0;
    setLink(r.status === 401 || r.status === 403 ? 'locked' : 'lost', r.message);
  }
}

/** Asked for by something that has just changed. @type {(() => void) | null} */
let wake = null;
export function lookNow() {
  wake?.();
}

/** Resolves after a while, or when somebody asks for it. @param {number} ms */
function rest(ms) {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, ms);
    wake = () => {
      clearTimeout(timer);
      resolve(undefined);
    };
  });
}

/** Asks again and again; a page that nobody sees asks seldom. @param {() => void} onChange */
export async function watch(onChange) {
  document.addEventListener('visibilitychange', lookNow);
  for (;;) {
    const began = performance.now();
    await look(onChange);
    // The wait for a silent member says nothing of how busy this one is.
    const took = state.sample?.silent.length ? 0 : performance.now() - began;
    onChange();
    await rest(
      document.hidden || state.link === 'locked'
        ? HIDDEN_MS
        : Math.max(recent.length > 1 ? PAUSE_MS : PAUSE_MS / 2, Math.min(took * SHARE, PAUSE_MAX_MS)),
    );
  }
}

/** Follows the events while the page is seen: a browser has only a few connections for all its tabs. @param {() => void} onChange */
export async function watchEvents(onChange) {
  for (;;) {
    const stop = new AbortController();
    const onHidden = () => document.hidden && stop.abort();
    document.addEventListener('visibilitychange', onHidden);
    try {
      if (!document.hidden && state.link === 'live')
        await follow(state.events.at(-1)?.id ?? 0, stop.signal, (events) => {
          state.events = state.events.concat(events).slice(-EVENTS_MAX);
          onChange();
        });
    } catch (e) {
      // The daemon has gone or the page was hidden: `watch` says so.
    }
    document.removeEventListener('visibilitychange', onHidden);
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}
