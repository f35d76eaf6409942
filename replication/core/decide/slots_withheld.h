/* A replica that is away when the primary restarts is compared before it streams. Pure.
 *
 * The primary may have come back from a snapshot. WAL records are linked by their positions only,
 * so a replica with the lost WAL can replay on in the other history, and then nothing shows that.
 * The replica's slot is therefore withheld: it gets another name, which has the position of the
 * primary's start. A replica that is beyond that position without its slot has diverged. For any
 * other one, each member can give the slot back without etcd. Where no slot can be withheld,
 * heartbeats of random length make that chance smaller.
 *
 * A replica streams without the comparison in these cases:
 *   - It uses no slot, a slot that is not tanist's, another replica or a restore_command.
 *   - It connects before the slot is renamed, returns after the next change of the primary, or
 *     takes more than 30 s to start.
 *   - Commits would wait without it, or synchronized_standby_slots lists its slot.
 *   - The primary has made a checkpoint since its start, before the slot could be renamed.
 *   - tanist changes no slots: in follow mode, in maintenance, with manage_slots = off, or without
 *     a free slot. */
#ifndef TANIST_CORE_SLOTS_WITHHELD_H
#define TANIST_CORE_SLOTS_WITHHELD_H

#include "slots_plan.h"

/* Returns what the primary's slots say about the node. slots_known() must hold for the primary. */
enum node_slot slots_withheld_state(const struct slots_look *l, int node);
/* Adds the steps that withhold slots on the primary, or give them back. The same must hold. */
void slots_withheld_plan(const struct slots_look *l, struct slots_plan *out);

#endif
