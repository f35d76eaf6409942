// The members: which one leads, and what is wrong with each. The section is hidden without etcd.

import { byId, h, render, table } from './dom.js';
import { memberTrouble } from './findings.js';
import { chosen, state } from './state.js';

/** @param {import('./state.js').Sample} s @param {import('./state.js').Member} m */
function row(s, m) {
  const trouble = memberTrouble(s, m);
  const roles = [s.clusters.length > 1 && m.cluster, m.decides && 'leader', m.here && 'shows this page'];
  return h(
    'tr',
    { key: `${m.cluster} ${m.member} ${m.address}` },
    h('th', { scope: 'row' }, m.member, h('span', { class: 'role' }, roles.filter(Boolean).join(', '))),
    h(
      'td',
      null,
      h('span', { class: `mark ${trouble ? 'warn' : 'ok'}` }, trouble ?? 'serves'),
      h('span', { class: 'sub' }, m.reason),
    ),
    h('td', null, m.address),
    h('td', { class: 'wide' }, m.version),
  );
}

export function draw() {
  const s = state.sample;
  if (!s) return;
  const members = s.members.filter((m) => chosen(m.cluster));
  members.sort((a, b) => a.cluster.localeCompare(b.cluster) || a.member.localeCompare(b.member));
  byId('members').hidden = members.length === 0;
  render(/** @type {Element} */ (byId('members').lastElementChild), [
    table(
      { Member: '', State: '', Address: '', Version: 'wide' },
      members.map((m) => row(s, m)),
    ),
  ]);
}
