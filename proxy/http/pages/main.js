// The head of the page: is all well, and if not, what to do. Starts the rest.

import { act, otherMembers } from './actions.js';
import * as activity from './activity.js';
import { CLEAR_ADVICE, maySendToken, takeLinkedToken } from './api.js';
import * as charts from './charts.js';
import * as dialog from './dialog.js';
import { byId, h, render } from './dom.js';
import { findings } from './findings.js';
import { clock, plural, sentence } from './format.js';
import * as members from './members.js';
import * as pools from './pools.js';
import * as reads from './reads.js';
import * as routes from './routes.js';
import { chosen, lookNow, state, watch, watchEvents } from './state.js';
import * as rules from './rules.js';
import * as statements from './statements.js';
import * as switchover from './switchover.js';
import * as timeline from './timeline.js';
import * as topology from './topology.js';

const SHOWN_MAX = 12;

/** @typedef {import('./findings.js').Finding} Finding */

/** @param {Finding} f */
function line(f) {
  const { command, args, holder } = f;
  return h(
    'li',
    { key: f.key },
    h('span', { class: `mark ${f.level}` }, f.text),
    command ? h('button', { type: 'button', onclick: () => act(command, args ?? {}) }, f.label) : null,
    f.switchover
      ? h('button', { type: 'button', onclick: () => switchover.openSwitchover(f.cluster ?? '') }, 'Fail over…')
      : null,
    holder ? h('button', { type: 'button', onclick: () => activity.endClient(holder) }, 'End it…') : null,
    f.advice ? h('p', { class: 'advice' }, f.advice) : null,
  );
}

/** Whether a failover would lose commits, where that is no finding. @param {import('./state.js').Cluster[]} clusters */
function safety(clusters) {
  const unsafe = clusters.filter((c) => !c.failover_possible || !c.failover_safe);
  if (!unsafe.length) return 'A failover now would lose no commit.';
  /** @param {import('./state.js').Cluster} c */
  const why = (c) =>
    c.failover_reason === 'follow'
      ? `another manager does the failovers, and could lose commits: ${c.safe_because}`
      : 'there is no replica to fail over to';
  return unsafe.map((c) => (clusters.length > 1 ? `${c.cluster}: ${why(c)}.` : sentence(why(c)))).join(' ');
}

function well() {
  const s = /** @type {import('./state.js').Sample} */ (state.sample);
  const clusters = s.clusters.filter((c) => chosen(c.cluster));
  const nodes = s.nodes.filter((n) => chosen(n.cluster)).length;
  const who =
    clusters.length === 1
      ? `${clusters[0].writer} is the primary, ${plural(nodes, 'node answers', 'nodes answer')}.`
      : `${plural(clusters.length, 'cluster')}, ${plural(nodes, 'node')}: each has its primary, and all answer.`;
  return h(
    'p',
    { key: 'well', class: 'head' },
    h('span', { class: 'mark ok' }, 'All is well.'),
    ' ',
    h('span', { class: 'sub' }, `${who} ${safety(clusters)}`),
  );
}

let tokenGiven = false;

/** What stands for the daemon when it does not answer. */
function away() {
  const since = clock(new Date(state.since));
  if (state.link === 'locked') {
    const why = tokenGiven ? 'That was not the token.' : 'Reading needs the token here.';
    const enterToken = async () => {
      tokenGiven = (await dialog.askToken(why)) || tokenGiven;
      lookNow();
    };
    return [
      h('p', { key: 'away', class: 'head' }, h('span', { class: 'mark warn' }, why)),
      h(
        'p',
        { key: 'how', class: 'advice' },
        maySendToken ? 'On its host, “tanist dashboard” prints a link that opens this page.' : CLEAR_ADVICE,
      ),
      maySendToken && h('button', { key: 'open', type: 'button', onclick: enterToken }, 'Enter the token…'),
    ];
  }
  return [
    h('p', { key: 'away', class: 'head' }, h('span', { class: 'mark bad' }, `tanist has not answered since ${since}.`)),
    h(
      'p',
      { key: 'how', class: 'advice' },
      'On its host, run “tanist status”, and check its log. This page tries again by itself',
      state.sample ? '; below is what was known then.' : '.',
      otherMembers(),
    ),
  ];
}

/** @param {Finding[]} found */
function mark(found) {
  const level = state.link === 'lost' ? 'bad' : state.link !== 'live' ? 'warn' : (found[0]?.level ?? 'ok');
  const [sign, colour, shape] =
    level === 'bad'
      ? ['✕ ', '%23c62828', "path d='M1 1h6v6H1z'"]
      : level === 'warn'
        ? ['! ', '%23b26a00', "path d='M4 0l4 8H0z'"]
        : ['', '%232e7d32', "circle cx='4' cy='4' r='3'"];
  document.title = `${sign}tanist`;
  const icon = `data:image/svg+xml,%3Csvg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 8 8'%3E%3C${shape} fill='${colour}'/%3E%3C/svg%3E`;
  if (byId('icon').getAttribute('href') !== icon) byId('icon').setAttribute('href', icon);
}

/** What screen readers say: only what is new, not each number that changes. @param {Finding[]} found */
function announce(found) {
  const now = state.link === 'live' ? found.map((f) => f.key).join('\n') : state.link;
  if (now === announced || state.link === 'starting') return;
  announced = now;
  render(byId('news'), [state.link === 'live' ? (found[0]?.text ?? 'All is well.') : 'tanist does not answer.']);
}
let announced = '';

function drawHead() {
  const s = state.sample;
  const found = s ? findings(s).filter((f) => f.cluster === undefined || chosen(f.cluster)) : [];
  document.body.className = state.link;
  mark(found);
  announce(found);
  render(byId('link'), [
    state.link === 'live'
      ? h('span', { class: 'sub' }, `${location.host}, as of ${clock(new Date(s?.at ?? 0))}`)
      : null,
  ]);
  const names = s?.clusters.map((c) => c.cluster) ?? [];
  /** @param {Event} e */
  const onChoice = (e) => {
    state.cluster = /** @type {HTMLSelectElement} */ (e.target).value;
    draw();
  };
  render(byId('choice'), [
    names.length > 1 &&
      h(
        'label',
        null,
        'Cluster ',
        h(
          'select',
          { onchange: onChoice },
          h('option', { key: '', value: '', selected: state.cluster === '' }, `all ${names.length}`),
          names.map((n) => h('option', { key: n, value: n, selected: n === state.cluster }, n)),
        ),
      ),
  ]);
  render(
    byId('verdict'),
    state.link === 'starting'
      ? ['Asking…']
      : state.link !== 'live'
        ? away()
        : found.some((f) => f.level !== 'info')
          ? [
              h('ul', { key: 'found' }, found.slice(0, SHOWN_MAX).map(line)),
              found.length > SHOWN_MAX &&
                h('p', { key: 'more', class: 'note' }, `And ${found.length - SHOWN_MAX} more like these.`),
            ]
          : [well(), found.length > 0 && h('ul', { key: 'found' }, found.slice(0, SHOWN_MAX).map(line))],
  );
}

function draw() {
  drawHead();
  dialog.draw();
  switchover.draw();
  topology.draw();
  members.draw();
  activity.draw();
  charts.draw();
  reads.draw();
  statements.draw();
  rules.draw();
  pools.draw();
  routes.draw();
  timeline.draw();
}

takeLinkedToken();
addEventListener('hashchange', () => {
  takeLinkedToken();
  lookNow();
});
charts.start();
topology.start(draw);
routes.start();
watch(draw);
watchEvents(timeline.draw);
