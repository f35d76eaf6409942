// Reads, writes, latency, waiting clients and lag over time, with a mark for each change of the primary.

import { byId, h, render } from './dom.js';
import { clock, duration, parseTime, rate } from './format.js';
import { chosen, highest, series, state } from './state.js';

/** @typedef {import('./state.js').Values} Values */
/** @typedef {{name: string, of: keyof Values, dashed?: boolean}} Line */
/** @typedef {{title: string, unit: (n: number | null | undefined) => string, lines: Line[], el: HTMLElement, plot: uPlot | null, figure: HTMLElement}} Chart */

const HEIGHT = 130;
const MARKS_NAMED_MAX = 5;

/** @type {Pick<Chart, 'title' | 'unit' | 'lines'>[]} */
const KINDS = [
  {
    title: 'Statements each second',
    unit: rate,
    lines: [
      { name: 'reads', of: 'reads' },
      { name: 'writes', of: 'writes', dashed: true },
    ],
  },
  { title: 'Time of a statement', unit: duration, lines: [{ name: 'average', of: 'query_ms' }] },
  {
    title: 'Clients that wait for a connection',
    unit: (n) => String(n ?? '–'),
    lines: [{ name: 'waiting', of: 'waiting' }],
  },
  { title: 'Lag of the replicas', unit: duration, lines: [{ name: 'highest', of: 'lag_ms' }] },
];

/** @type {Chart[]} */
let charts = [];

/** Of the chosen clusters together. @param {import('./state.js').Point} p @returns {Values} */
function sum(p) {
  const all = [...p.clusters].filter(([name]) => chosen(name)).map(([, v]) => v);
  const total = (/** @type {'reads' | 'writes' | 'waiting'} */ k) => all.reduce((n, v) => n + v[k], 0);
  const requests = (/** @type {Values} */ v) => v.reads + v.writes;
  const timed = all.filter((v) => v.query_ms !== null);
  const weight = timed.reduce((n, v) => n + requests(v), 0);
  return {
    reads: total('reads'),
    writes: total('writes'),
    waiting: total('waiting'),
    lag_ms: highest(all.map((v) => v.lag_ms)),
    query_ms:
      weight > 0 ? timed.reduce((n, v) => n + /** @type {number} */ (v.query_ms) * requests(v), 0) / weight : null,
  };
}

/** What the heading says: the values under the cursor, or the latest. @param {Chart} c */
function caption(c) {
  const data = c.plot?.data ?? [[]];
  const at = c.plot?.cursor.idx ?? data[0].length - 1;
  const time = data[0][at];
  render(/** @type {Element} */ (c.figure.querySelector('figcaption')), [
    h('span', { class: 'title' }, c.title),
    ' ',
    c.lines.map((l, i) =>
      h(
        'span',
        { key: l.of, class: l.dashed ? 'line dashed' : 'line' },
        `${l.name} `,
        h('b', null, c.unit(data[i + 1]?.[at])),
      ),
    ),
    c.plot?.cursor.idx !== null && c.plot?.cursor.idx !== undefined && time
      ? h('span', { class: 'sub' }, ` at ${clock(new Date(time * 1000))}`)
      : null,
  ]);
}

/** @param {string} name */
const colour = (name) => getComputedStyle(document.documentElement).getPropertyValue(name).trim();

/** Failovers and switchovers of the chosen clusters, within the time that the charts show. Their times have whole seconds. */
function marks() {
  return (state.sample?.changes ?? [])
    .filter((c) => c.state === 'done' && chosen(c.cluster))
    .map((c) => ({ at: parseTime(c.time), kind: c.kind, node: c.new_primary }))
    .filter((m) => m.at.getTime() + 1000 >= (series[0]?.at ?? Infinity));
}

/** A vertical line for each: solid for a failover, dotted for a switchover. @param {uPlot} u */
function drawMarks(u) {
  const { ctx, bbox } = u;
  ctx.save();
  ctx.lineWidth = 1.5 * devicePixelRatio;
  for (const m of marks()) {
    const x = u.valToPos(m.at.getTime() / 1000, 'x', true);
    if (x > bbox.left + bbox.width) continue;
    ctx.strokeStyle = colour(m.kind === 'failover' ? '--bad' : '--warn');
    ctx.setLineDash(m.kind === 'failover' ? [] : [ctx.lineWidth, 2 * ctx.lineWidth]);
    ctx.beginPath();
    ctx.moveTo(x, bbox.top);
    ctx.lineTo(x, bbox.top + bbox.height);
    ctx.stroke();
  }
  ctx.restore();
}

/** @param {Chart} c */
function plot(c) {
  const grid = { stroke: colour('--line'), width: 1 };
  const axis = { stroke: colour('--soft'), grid, ticks: { show: false }, font: '11px system-ui, sans-serif' };
  c.plot?.destroy();
  c.plot = new uPlot(
    {
      width: Math.max(c.el.clientWidth, 100),
      height: HEIGHT,
      legend: { show: false },
      padding: [8, 20, 0, 0],
      cursor: { sync: { key: 'time' }, y: false, drag: { x: false, y: false } },
      scales: { y: { range: (_u, _min, max) => [0, max > 0 ? max * 1.1 : 1] } },
      axes: [
        {
          ...axis,
          size: 22,
          space: 70,
          values: (_u, ticks) => ticks.map((t) => clock(new Date(t * 1000)).slice(0, ticks[1] - ticks[0] < 60 ? 8 : 5)),
        },
        { ...axis, size: 54, space: 30, values: (_u, ticks) => ticks.map((t) => c.unit(t)) },
      ],
      series: [
        {},
        ...c.lines.map((l) => ({
          label: l.name,
          stroke: colour(l.dashed ? '--text' : '--accent'),
          width: 1.5,
          dash: l.dashed ? [4, 3] : undefined,
          fill: l.dashed ? undefined : colour('--accent-soft'),
          points: { show: false },
        })),
      ],
      hooks: { setCursor: [() => caption(c)], draw: [drawMarks] },
    },
    values(c),
    c.el,
  );
  caption(c);
}

/** @param {Chart} c @returns {[number[], ...(number | null)[][]]} */
function values(c) {
  const sums = series.map(sum);
  return [series.map((p) => p.at / 1000), ...c.lines.map((l) => sums.map((v) => v[l.of]))];
}

export function start() {
  const place = /** @type {Element} */ (byId('charts').querySelector('div'));
  render(
    place,
    KINDS.map((k) =>
      h('figure', { key: k.title }, h('figcaption', null), h('div', { class: 'plot', 'aria-hidden': 'true' })),
    ),
  );
  charts = KINDS.map((k, i) => {
    const figure = /** @type {HTMLElement} */ (place.children[i]);
    return { ...k, figure, el: /** @type {HTMLElement} */ (figure.lastElementChild), plot: null };
  });
  new ResizeObserver(() => charts.forEach((c) => c.plot?.setSize({ width: c.el.clientWidth, height: HEIGHT }))).observe(
    place,
  );
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => charts.forEach(plot));
}

export function draw() {
  for (const c of charts) {
    if (!c.plot) plot(c);
    c.plot?.setData(values(c));
    caption(c);
  }
  const latest = marks().slice(-MARKS_NAMED_MAX);
  render(byId('marks'), [
    latest.length > 0 && 'Vertical lines: ',
    latest.map((m) => `${m.kind} to ${m.node} at ${clock(m.at)}`).join(', '),
  ]);
}
