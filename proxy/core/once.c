#include "once.h"

#include <stddef.h>

/* Returns NULL if the sender is new and has no room. */
static struct once_sender *find_or_add(struct once *o, uint64_t sender)
{
    for (int i = 0; i < o->n; i++)
        if (o->senders[i].latest.sender == sender)
            return &o->senders[i];
    if (o->n == ONCE_SENDERS_MAX)
        return NULL;
    o->senders[o->n].latest.sender = sender;
    return &o->senders[o->n++];
}

static uint64_t *word_of(struct once_sender *s, uint64_t serial)
{
    return &s->taken[serial % ONCE_WINDOW / 64];
}

static uint64_t bit_of(uint64_t serial)
{
    return UINT64_C(1) << serial % 64;
}

bool once_take(struct once *o, struct once_stamp stamp)
{
    struct once_sender *s = find_or_add(o, stamp.sender);
    if (!s)
        return false;
    if (stamp.serial > s->latest.serial) {
        for (uint64_t i = 0; i < ONCE_WINDOW && i < stamp.serial - s->latest.serial; i++)
            *word_of(s, stamp.serial - i) &= ~bit_of(stamp.serial - i);
        s->latest = stamp;
    }
    uint64_t *word = word_of(s, stamp.serial);
    if (s->latest.serial - stamp.serial >= ONCE_WINDOW || (*word & bit_of(stamp.serial)))
        return false;
    *word |= bit_of(stamp.serial);
    return true;
}
