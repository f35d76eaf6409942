// What is wrong and what to do about it, the worst first. Pure: the answers of the daemon in, sentences out.

import { isChanging, named, openChange, outcome } from './changes.js';
import { duration, parseTime, plural, sentence, when } from './format.js';

/**
 * @typedef {import('./state.js').Sample} Sample
 * @typedef {import('./state.js').Activity} Activity
 * @typedef {import('./state.js').Cluster} Cluster
 * @typedef {import('./state.js').Node_} Node_
 * @typedef {'bad' | 'warn' | 'info'} Level
 * @typedef {{level: Level, key: string, cluster?: string, text: string, advice?: string | null, command?: string, switchover?: boolean, holder?: Activity, args?: Record<string, any>, label?: string}} Finding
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
  none: 'no primary was found',
  many: 'there are several primaries',
  mixed: 'the nodes belong to different clusters',
  fenced: 'the only primary is an old one and may not serve',
  superseded: 'another node was promoted, so the old primary gets no writes',
  conflict: 'the primary lacks acknowledged commits, so writes wait for your choice',
  tilt: 'the clock jumped, so tanist only observes',
};

/** Reasons against writes that a verdict tells in more detail. */
const DETAILED = /^(no-primary|primary-down|awaits-manager|suspect|paused)$/;
/** For so long a failover is mentioned, even if its old primary is back. */
const RECENT_MS = 3600000;
/** A loss of the night must still show in the morning. */
const LOSS_MS = 24 * RECENT_MS;
/** A lock that has kept others waiting for so long is named. */
const LONG_LOCK_MS = 5000;

/** What a sentence about a cluster begins with. @param {Sample} s @param {string} cluster */
const prefixOf = (s, cluster) => (s.clusters.length > 1 ? `${cluster}: ` : '');

/** Whether a promotion has replaced this node, and it is no replica yet. @param {Node_} n @param {Cluster | undefined} c */
const isOldPrimary = (n, c) => !!c?.writer && n.role === 'primary' && (n.timeline ?? 0) < c.timeline;

/** That the primary was replaced, and how each old one comes back. @param {Sample} s @param {Cluster} c @returns {Finding[]} */
function ofPromotion(s, c) {
  const to = s.nodes.find((n) => n.cluster === c.cluster && n.node === c.writer);
  if (!to || isChanging(s, c.cluster)) return [];
  const change = s.changes.findLast((o) => o.cluster === c.cluster && o.state === 'done');
  const known = change?.new_primary === to.node ? change : undefined;
  const prefix = prefixOf(s, c.cluster);
  const text = known
    ? `${prefix}There was a ${named(known)}: ${to.node} took over from ${known.old_primary}.`
    : `${prefix}There was a failover or switchover: ${to.node} is the primary now.`;
  const old = s.nodes.filter((n) => n.cluster === c.cluster && isOldPrimary(n, c) && !n.repair);
  old.sort((a, b) => (b.timeline ?? 0) - (a.timeline ?? 0));
  if (!old.length) {
    if (!known || known.kind === 'switchover' || known.age_ms > RECENT_MS) return [];
    const back = s.nodes.find(
      (n) => n.node === known.old_primary && n.role === 'replica' && n.state === 'ok' && !n.repair,
    );
    return [
      { level: 'info', key: `promotion ${c.cluster}`, text, advice: back && `${back.node} is back as a replica.` },
    ];
  }
  const repairs = s.failover.some((f) => f.cluster === c.cluster && f.repairs);
  return old.map((n, i) => ({
    level: 'warn',
    key: `node ${n.cluster} ${n.node}`,
    text: `${i ? `${prefix}The earlier primary` : text} ${n.node} ${n.state === 'down' ? 'is down' : 'is out of use'}, and must come back as a replica.`,
    advice:
      repairs || c.failover_reason === 'follow'
        ? `${repairs ? 'tanist' : "The cluster's manager"} does that by itself.`
        : `On ${n.node} (${n.host}, port ${n.port}), with PostgreSQL stopped, run “pg_rewind -D DATADIR -R --source-server='host=${to.host} port=${to.port} user=… dbname=postgres'”, ` +
          'or make a new copy with “pg_basebackup -R”. Start it only after that. With node_command, tanist does this by itself.',
  }));
}

/** Each loss is told of the change that has caused it. @param {Sample} s @param {Cluster} c @returns {Finding[]} */
function ofLoss(s, c) {
  const texts = s.changes
    .filter((o) => o.cluster === c.cluster && o.loss && o.age_ms < LOSS_MS)
    .map((o) => `the ${named(o)}, from ${o.old_primary} to ${o.new_primary}, ${o.loss}`);
  if (!texts.length && c.lost_commits) texts.push(c.lost_commits);
  return texts
    .map((text, i) => ({ key: `loss ${c.cluster} ${i}`, text: prefixOf(s, c.cluster) + sentence(text) }))
    .map((f) => /** @type {Finding} */ ({ ...f, level: 'bad' }))
    .reverse();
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
  const prefix = prefixOf(s, c.cluster);
  return all.flatMap(([level, key, text]) =>
    text ? [{ level, key: `${key} ${c.cluster}`, text: prefix + sentence(text, names) }] : [],
  );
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
  const change = openChange(s, cluster);
  if (change?.state === 'preparing') {
    out.push({
      level: 'warn',
      key: `run ${cluster}`,
      text: say(`a switchover is ${outcome(change)}`),
      command: 'cancel',
      args: { cluster },
      label: 'Cancel it',
    });
  } else if (change && (c.can_write || c.write_reason === 'changing')) {
    out.push({
      level: 'bad',
      key: `run ${cluster}`,
      text: say(`a ${change.kind} is under way ${outcome(change)}`),
      advice: 'Clients that write wait. You need not do anything.',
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
      switchover: c.failover_possible && !isChanging(s, cluster) && /^(down-manual|demoted)$/.test(c.verdict),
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
  } else if (c.failover_possible && !c.failover_safe) {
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
  const run = isChanging(s, n.cluster) && !s.failover.some((f) => f.cluster === n.cluster && f.state === 'waiting');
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
      text: `${name} was drained by an operator: it gets no reads, is not in the quorum, and is not promoted.`,
      command: 'undrain',
      args: { node: n.node, cluster: n.cluster },
      label: 'Take it back',
    };
  // Said by the findings for its cluster.
  if (c?.advice?.startsWith(`${n.node} `) || isOldPrimary(n, c)) return null;
  if (n.node === c?.writer && !c.can_write) return null;
  // An operator who started the primary during its replacement would have two.
  if (n.role === 'primary' && run) return null;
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

/** What is wrong with a member, or null. @param {Sample} s @param {import('./state.js').Member} m */
export function memberTrouble(s, m) {
  if (m.state === 'left') return 'was stopped';
  if (s.silent.includes(`member ${m.member}`)) return 'does not answer';
  if (m.state === 'silent') return 'does not reach etcd';
  return m.state === 'differs' ? 'has another configuration' : null;
}

/** A member of several clusters is told of once. @param {Sample} s @returns {Finding[]} */
function ofMembers(s) {
  /** @type {Map<string, Finding>} */
  const found = new Map();
  for (const m of s.members) {
    const trouble = memberTrouble(s, m);
    const advice = m.reason ? sentence(m.reason, ['etcd']) : `On its host (${m.address}), run “tanist status”.`;
    const missing = trouble === 'does not answer' ? ' Its clients are missing from the figures below.' : '';
    if (trouble)
      found.set(m.member, {
        level: 'warn',
        key: `member ${m.member}`,
        text: `Member ${m.member} ${trouble}.`,
        advice: advice + missing,
      });
  }
  return [...found.values()];
}

/** Who a client is, for people. @param {Activity} a */
export function whoIs(a) {
  const origin = [a.application_name, a.user && `user ${a.user}`, a.addr && `from ${a.addr}`]
    .filter(Boolean)
    .join(', ');
  return `${a.client.includes('/') ? 'the direct session' : 'client'} ${a.client}${origin && ` (${origin})`}`;
}

/** @param {Sample} s @returns {Finding[]} */
function ofLocks(s) {
  return s.activity
    .filter((a) => a.blocks > 0 && a.blocks_ms >= LONG_LOCK_MS)
    .map((a) => ({
      level: 'warn',
      key: `lock ${a.client}`,
      cluster: a.cluster,
      text: `${prefixOf(s, a.cluster)}A lock of ${whoIs(a)} has kept ${plural(a.blocks, 'session')} waiting for ${duration(a.blocks_ms)}.`,
      advice: a.state && `It is ${a.state} on ${a.node}. Its last statement: ${a.statement ?? 'unknown'}`,
      holder: a,
    }));
}

/** @type {Record<Level, number>} */
const ORDER = { bad: 0, warn: 1, info: 2 };

/** @param {Sample} s @returns {Finding[]} */
export function findings(s) {
  /** @type {Finding[]} */
  const out = s.clusters.flatMap((c) =>
    [...ofLoss(s, c), ...ofPromotion(s, c), ...ofCluster(s, c), ...ofData(s, c)].map((f) => ({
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
  return out.concat(ofMembers(s), ofLocks(s), ofPools(s)).sort((a, b) => ORDER[a.level] - ORDER[b.level]);
}
