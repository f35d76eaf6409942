// The changes of the primary, as the daemon tells them, in words. Pure.

import { duration, parseTime, when } from './format.js';

/** @typedef {import('./state.js').Change} Change */
/** @typedef {import('./state.js').Sample} Sample */

/** @param {Change} change */
export const isOpen = (change) => change.state === 'preparing' || change.state === 'running';

/** The change of a cluster that has not ended. @param {Sample} s @param {string} cluster */
export function openChange(s, cluster) {
  return s.changes.findLast((c) => c.cluster === cluster && isOpen(c));
}

/** Is the primary being changed? A member may notice that before it has the leader's record. @param {Sample} s @param {string} cluster */
export function isChanging(s, cluster) {
  return (
    openChange(s, cluster) !== undefined ||
    s.failover.some((f) => f.cluster === cluster && f.state !== 'steady') ||
    s.clusters.some((c) => c.cluster === cluster && c.write_reason === 'changing')
  );
}

/** "failover at 10:00:00" @param {Change} change */
export const named = (change) => `${change.kind} at ${when(parseTime(change.time))}`;

/** What has become of it, without a full stop. @param {Change} change */
export function outcome({ state, old_primary, new_primary, held_ms, reason }) {
  const to = new_primary ? ` to ${new_primary}` : '';
  if (state === 'preparing') return `${reason}; writes go on`;
  if (state === 'running') return `from ${old_primary}${to}, at ${reason}`;
  if (state === 'aborted') return `given up, and ${old_primary} was not replaced: ${reason}`;
  const held = held_ms === null ? '' : `; writes were held for ${duration(held_ms)}`;
  return `${new_primary} took over from ${old_primary}${held}${reason ? `; ${reason}` : ''}`;
}
