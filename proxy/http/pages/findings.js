// What is wrong and what to do about it, the worst first. Pure: the answers of the daemon in, sentences out.

import { duration, parseTime, plural, sentence, when } from './format.js';

/**
 * @typedef {import('./state.js').Sample} Sample
 * @typedef {import('./state.js').Event_} Event_
 * @typedef {import('./state.js').Cluster} Cluster
 * @typedef {import('./state.js').Node_} Node_
 * @typedef {'bad' | 'warn' | 'info'} Level
 * @typedef {{level: Level, key: string, cluster?: string, text: string, advice?: string | null, command?: string, switchover?: boolean, args?: Record<string, any>, label?: string}} Finding
 */

/** Verdicts that are no trouble have no line here. @type {Record<string, string>} */
const VERDICTS = {
  suspect: 'the primary does not answer as it should',
  'down-vetoed': 'the primary does not answer tanist, but others still reach it',
  'down-manual': 'the primary is down, and a failover waits for your command',
  'down-planned': 'the primary is away while everything is paused',
  'down-no-candidate': 'the primary is down, and no replica can take over',
  'down-quorum': 'the primary is down, and a failover could lose acknowledged writes',
  'down-too-soon': 'the primary is down again so soon after the last failover that tanist waits before the next one',
  'down-starting': 'the primary is down and is being started',
  demoted: 'the primary became a replica, and no other node was promoted',
  refilling: 'the primary was restarted, and writes wait for its replicas',
  none: 'no primary was found',
  many: 'there are several primaries',
  mixed: 'the nodes belong to different clusters',
  fenced: 'the only primary is an old one and may not serve',
  superseded: 'another node was promoted, so the old primary gets no writes',
  conflict: 'the primary lacks acknowledged commits, so writes wait for your choice',
  tilt: 'the clock jumped, so tanist only observes',
};

/** Reasons against writes that a verdict tells in more detail. */
const DETAILED = /^(no-primary|primary-down|awaits-manager|suspect|refilling|paused)$/;
/** For so long a failover is mentioned, even if its old primary is back. */
const RECENT_MS = 3600000;

/** Whether a promotion has replaced this node, and it is no replica yet. @param {Node_} n @param {Cluster | undefined} c */
const isOldPrimary = (n, c) => !!c?.writer && n.role === 'primary' && (n.timeline ?? 0) < c.timeline;

/** That the primary was replaced, and how each old one comes back. @param {Sample} s @param {Event_[]} events @param {Cluster} c @returns {Finding[]} */
function ofPromotion(s, events, c) {
  const own = events.filter((e) => e.cluster === c.cluster);
  const change = own.findLast((e) => /^(failover|switchover)\.done$/.test(e.event));
  const old = s.nodes.filter((n) => n.cluster === c.cluster && isOldPrimary(n, c) && !n.repair);
  old.sort((a, b) => (b.timeline ?? 0) - (a.timeline ?? 0));
  const to = s.nodes.find((n) => n.cluster === c.cluster && n.node === c.writer);
  const prefix = s.clusters.length > 1 ? `${c.cluster}: ` : '';
  if (!to) return [];
  // Only the member that promoted has the event, and a later promotion may have been another's.
  const known = change?.message.startsWith(`${to.node} `) ? change : undefined;
  const text = known
    ? `${prefix}There was a ${known.event.split('.')[0]} at ${when(parseTime(known.time))}: ${known.message}.`
    : `${prefix}There was a failover or switchover: ${to.node} is the primary now.`;
  if (!old.length) {
    const recent = known?.event === 'failover.done' && Date.now() - parseTime(known.time).getTime() < RECENT_MS;
    if (!recent) return [];
    const back = own.find((e) => e.id > known.id && e.event === 'repair.done' && known.message.endsWith(` ${e.node}`));
    // Events arrive sooner than the rows of the nodes.
    const shown = back && !s.nodes.some((n) => n.node === back.node && n.repair);
    const advice = shown ? `tanist brought ${back.node} back as a replica at ${when(parseTime(back.time))}.` : null;
    return [{ level: 'info', key: `promotion ${c.cluster}`, text, advice }];
  }
  return old.map((n, i) => ({
    level: 'warn',
    key: `node ${n.cluster} ${n.node}`,
    text: `${i ? `${prefix}The earlier primary` : text} ${n.node} ${n.state === 'down' ? 'is down' : 'is out of use'}, and must come back as a replica.`,
    advice:
      `On ${n.node} (${n.host}, port ${n.port}), with PostgreSQL stopped, run “pg_rewind -D DATADIR -R --source-server='host=${to.host} port=${to.port} user=… dbname=postgres'”, ` +
      'or make a new copy with “pg_basebackup -R”. Start it only after that. With node_command, tanist does this by itself.',
  }));
}

/** Dangers to data, whether clients can write or not. @param {Sample} s @param {Cluster} c @returns {Finding[]} */
function ofData(s, c) {
  const names = s.nodes.map((n) => n.node);
  /** @type {[Level, string, string | null][]} */
  const all = [
    ['bad', 'primaries', c.two_primaries],
    ['bad', 'sessions', c.refused_sessions],
    ['bad', 'reindex', c.reindex],
    ['warn', 'last', c.last_primary_because],
    ['warn', 'archive', c.archive_backlog],
  ];
  for (const n of s.nodes.filter((n) => n.cluster === c.cluster))
    for (const [key, words, text] of [
      ['differs', ' differs from the primary in', n.differs],
      ['collation', ':', n.collation],
      ['warning', ':', n.warning],
      ['replaced', ' needs tanist roll, because an update has replaced', n.replaced_files],
      ['command', ' could not be started or repaired:', n.node_command_error],
    ])
      all.push(['warn', `${key} ${n.node}`, text && `${n.node}${words} ${text}`]);
  const prefix = s.clusters.length > 1 ? `${c.cluster}: ` : '';
  return all.flatMap(([level, key, text]) =>
    text ? [{ level, key: `${key} ${c.cluster}`, text: prefix + sentence(text, names) }] : [],
  );
}

/** Lost commits lead the line about the promotion. @param {Sample} s @param {Event_[]} events @param {Cluster} c @returns {Finding[]} */
function ofPromotionAndLoss(s, events, c) {
  const found = ofPromotion(s, events, c);
  if (!c.lost_commits) return found;
  const loss = (s.clusters.length > 1 ? `${c.cluster}: ` : '') + sentence(c.lost_commits);
  const text = found.length ? `${loss} ${found[0].text}` : loss;
  return [{ ...found[0], level: 'bad', key: `loss ${c.cluster}`, text }, ...found.slice(1)];
}

/** @param {Sample} s @param {Cluster} c @returns {Finding[]} */
function ofCluster(s, c) {
  const { cluster } = c;
  const f = s.failover.find((o) => o.cluster === cluster);
  const names = s.nodes.map((n) => n.node);
  const say = (/** @type {string} */ text, lower = names) =>
    s.clusters.length > 1 ? `${cluster}: ${text}.` : sentence(text, lower);
  /** @type {Finding[]} */
  const out = [];
  if (f && f.state !== 'steady') {
    const limit =
      f.deadline_ms === null ? '' : ` This step takes at most ${duration((f.since_ms ?? 0) + f.deadline_ms)}.`;
    out.push({
      level: 'bad',
      key: `run ${cluster}`,
      text: say(`the primary is being changed${f.candidate ? ` to ${f.candidate}` : ''} (${f.state})`),
      advice: `Clients that write wait.${limit} You need not do anything.`,
    });
  } else if (c.write_reason === 'paused' && !VERDICTS[c.verdict]) {
    // Said with the pauses.
  } else if (!c.can_write) {
    const why = (DETAILED.test(c.write_reason) && VERDICTS[c.verdict]) || c.write_because;
    out.push({
      level: 'bad',
      key: `verdict ${cluster}`,
      text: `${say(why, ['tanist', 'etcd', 'default_transaction_read_only'])} ${c.accepts_logins ? 'Clients cannot write.' : 'New clients are refused.'}`,
      advice: sentence(c.advice ?? '', names),
      switchover: c.failover_possible && /^(down-manual|demoted)$/.test(c.verdict),
    });
  } else if (VERDICTS[c.verdict] || c.advice) {
    out.push({
      level: 'warn',
      key: `verdict ${cluster}`,
      text: say(VERDICTS[c.verdict] ?? 'something needs attention'),
      advice: sentence(c.advice ?? '', names),
    });
  } else if (!c.failover_possible && !/^(no-replica|follow)$/.test(c.failover_reason)) {
    out.push({
      level: 'warn',
      key: `possible ${cluster}`,
      text: say(`if ${c.writer} fails now, no replica takes over`),
      advice: sentence(c.because, names),
    });
  } else if (c.quorum && !c.failover_safe) {
    out.push({
      level: 'warn',
      key: `safe ${cluster}`,
      text: say('a failover now could lose acknowledged writes'),
      advice: sentence(c.safe_because, names),
    });
  }
  if (c.mode === 'maintenance')
    out.push({
      level: 'info',
      key: `maintenance ${cluster}`,
      text: say('maintenance is on, so nothing is promoted by itself'),
      command: 'maintenance',
      args: { on: false, cluster },
      label: 'End maintenance',
    });
  if (f?.planned_in_ms)
    out.push({
      level: 'info',
      key: `planned ${cluster}`,
      text: say(`a switchover begins in ${duration(f.planned_in_ms)}`),
      command: 'cancel',
      args: { cluster },
      label: 'Cancel it',
    });
  return out;
}

/** @param {Sample} s @param {Node_} n @returns {Finding | null} */
function ofNode(s, n) {
  const c = s.clusters.find((o) => o.cluster === n.cluster);
  const run = s.failover.find((f) => f.cluster === n.cluster && f.state !== 'steady');
  const name = s.clusters.length > 1 ? `${n.cluster}: ${n.node}` : n.node;
  const key = `node ${n.cluster} ${n.node}`;
  /** @type {(text: string, advice?: string | null) => Finding} */
  const warn = (text, advice) => ({ level: 'warn', key, text: `${name} ${text}.`, advice });
  if (n.repair === 'leader')
    return warn(n.state === 'down' ? `is down: it ${n.reason}` : 'does not stream', `${n.node} ${n.repair_note}.`);
  if (n.repair && !(n.drained && n.repair === 'left-alone'))
    return warn(`${n.repair_note}`, n.repair_error && `Last error: ${n.repair_error}`);
  if (n.drained)
    return {
      level: 'info',
      key,
      text: `${name} was taken out of the reads by an operator.`,
      command: 'undrain',
      args: { node: n.node, cluster: n.cluster },
      label: 'Take it back',
    };
  // Said by the findings for its cluster.
  if (c?.advice?.startsWith(`${n.node} `) || isOldPrimary(n, c)) return null;
  if (n.node === c?.writer && !c.can_write) return null;
  // An operator who started the primary during its replacement would have two.
  if (n.role === 'primary' && run && run.state !== 'waiting') return null;
  // Not seen since tanist started.
  const perhapsOld = n.role === 'unknown' && c?.writer && c.timeline > 1;
  if (n.state === 'down')
    return warn(
      `is down: it ${n.reason}`,
      (perhapsOld ? 'If it was the primary before, make it a replica first (pg_rewind, or a new copy). ' : '') +
        `Start PostgreSQL on ${n.host}, port ${n.port}. If it runs, check the network between it and tanist.`,
    );
  if (n.readable || n.node === c?.writer || run) return null;
  return warn(`gets no reads: it ${n.reason}`);
}

/** The cluster of a database; the row "*" is for those that have none of their own. @param {Sample} s @param {string} database */
export function clusterOf(s, database) {
  const row = s.databases.find((d) => d.name === database) ?? s.databases.find((d) => d.name === '*');
  return row?.cluster ?? s.clusters[0]?.cluster ?? '';
}

/** @param {Sample} s @returns {Finding[]} */
function ofPools(s) {
  // Without a primary, or paused, they wait for that.
  const served = (/** @type {string} */ database) =>
    !s.pauses.some((p) => p.database === '*' || p.database === database) &&
    s.clusters.some((c) => c.cluster === clusterOf(s, database) && c.can_write);
  const late = s.pools
    .filter((p) => p.cl_waiting > 0 && p.maxwait >= 1 && served(p.database))
    .sort((a, b) => b.maxwait - a.maxwait);
  if (!late.length) return [];
  const n = late.reduce((sum, p) => sum + p.cl_waiting, 0);
  const p = late[0];
  return [
    {
      level: 'warn',
      key: 'pools',
      text: `${plural(n, 'client waits', 'clients wait')} for a server connection, the longest for ${p.maxwait} s.`,
      advice: `Begin with database ${p.database}, user ${p.user}: open its line under Pools to see what its clients wait for.`,
    },
  ];
}

/** @type {Record<Level, number>} */
const ORDER = { bad: 0, warn: 1, info: 2 };

/** @param {Sample} s @param {Event_[]} events @returns {Finding[]} */
export function findings(s, events) {
  /** @type {Finding[]} */
  const out = s.clusters.flatMap((c) =>
    [...ofPromotionAndLoss(s, events, c), ...ofCluster(s, c), ...ofData(s, c)].map((f) => ({
      ...f,
      cluster: c.cluster,
    })),
  );
  for (const p of s.pauses) {
    const all = p.database === '*';
    const paused = p.state === 'paused';
    out.push({
      level: 'warn',
      key: `pause ${p.database}`,
      text: `${all ? 'Everything' : `Database ${p.database}`} is ${p.state} (by command, ${when(parseTime(p.since))}): ${paused ? 'its clients wait' : 'new clients are refused'}.`,
      command: paused ? 'resume' : 'enable',
      args: all ? {} : { database: p.database },
      label: paused ? 'Resume' : 'Enable',
    });
  }
  for (const n of s.nodes) {
    const f = ofNode(s, n);
    if (f) out.push({ ...f, cluster: n.cluster });
  }
  return out.concat(ofPools(s)).sort((a, b) => ORDER[a.level] - ORDER[b.level]);
}
