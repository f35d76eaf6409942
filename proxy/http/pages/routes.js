// Why requests went where, and where a statement would go.

import { Refused, run } from './api.js';
import { byId, h, render, table } from './dom.js';
import { count, rate } from './format.js';
import { routeRate, state } from './state.js';

/** Rows of SHOW ROUTES that count something else than a decision. */
const OTHER = / |^(hint|learned)/;

/** @param {import('./state.js').Route} r @param {import('./dom.js').Some} now */
function routeRow(r, now) {
  const name = h('th', { scope: 'row' }, r.reason.replace('class ', ''), h('span', { class: 'sub' }, r.meaning));
  return h('tr', { key: r.reason }, name, now, h('td', { class: 'num' }, count(r.count)));
}

export function draw() {
  const s = state.sample;
  if (!s) return;
  const used = s.routes
    .filter((r) => r.count > 0 && !OTHER.test(r.reason))
    .map((r) => ({ ...r, now: routeRate(r) }))
    .sort((a, b) => (b.now ?? 0) - (a.now ?? 0) || b.count - a.count);
  const classes = s.routes
    .filter((r) => r.count > 0 && r.reason.startsWith('class '))
    .sort((a, b) => b.count - a.count);
  const sum = used.reduce((n, r) => n + (r.now ?? 0), 0);
  const reasonRows = used.map((r) =>
    routeRow(r, h('td', { class: 'num bar', vars: { '--part': sum ? (r.now ?? 0) / sum : 0 } }, rate(r.now))),
  );
  const classRows = classes.map((r) => routeRow(r, null));
  render(/** @type {Element} */ (byId('routes').lastElementChild), [
    used.length
      ? table({ Reason: '', 'Now/s': 'num', 'Since the start': 'num' }, reasonRows)
      : h('p', { key: 'none', class: 'note' }, 'No request has come yet.'),
    classes.length > 0 &&
      h(
        'details',
        { key: 'classes' },
        h('summary', null, 'What the statements were taken for'),
        h('table', null, h('tbody', null, classRows)),
      ),
  ]);
  render(
    byId('databases'),
    s.databases
      .filter((d) => d.name !== '*')
      .slice(0, 1000)
      .map((d) => h('option', { value: d.name })),
  );
}

/** @param {{item: string, value: string, explanation: string}[]} rows */
function explained(rows) {
  const value = (/** @type {string} */ item) => rows.find((r) => r.item === item);
  const route = value('route');
  const items = rows.map((r) =>
    h(
      'tr',
      null,
      h('th', { scope: 'row' }, r.item),
      h('td', null, r.value, h('span', { class: 'sub' }, r.explanation)),
    ),
  );
  return [
    h('p', { class: 'answer' }, 'It would go to ', h('strong', null, route?.value ?? 'no node'), '.'),
    h('table', null, h('tbody', null, items)),
  ];
}

/** How often a question is asked again while tanist loads the functions of its database. */
const TRIES_MAX = 20;

/** @param {object} args @param {() => boolean} current false once another question was asked */
async function explain(args, current) {
  for (let tries = 0; tries < TRIES_MAX && current(); tries++) {
    const rows = await run('explain-route', args);
    if (!current()) return;
    render(byId('route'), explained(rows));
    if (!rows.some((r) => r.item === 'catalog' && r.value !== 'loaded')) return;
    await new Promise((resolve) => setTimeout(resolve, 500));
  }
}

export function start() {
  const form = /** @type {HTMLFormElement} */ (byId('explain').querySelector('form'));
  let asked = 0;
  form.onsubmit = async (e) => {
    e.preventDefault();
    const args = Object.fromEntries([...new FormData(form)].filter(([, v]) => v !== ''));
    const question = ++asked;
    try {
      await explain(args, () => question === asked);
    } catch (error) {
      const r = /** @type {Refused} */ (error);
      render(byId('route'), [
        h('p', { class: 'mark bad' }, r.message),
        r.hint ? h('p', { class: 'note' }, r.hint) : null,
      ]);
    }
  };
  form.onkeydown = (e) => {
    if (e.key === 'Enter' && (e.ctrlKey || e.metaKey)) form.requestSubmit();
  };
}
