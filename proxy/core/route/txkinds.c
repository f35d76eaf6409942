#include "txkinds.h"

#include "replication/base/bug.h"

uint32_t txkinds_of(uint64_t shape)
{
    const uint32_t kind = (uint32_t)(shape ^ shape >> 32);
    return kind ? kind : 1;
}

void txkinds_learn(struct txkinds *t, uint32_t kind, bool wrote)
{
    BUG_ON(kind == 0);
    const uint32_t slot = kind % TXKINDS_SLOTS;
    if (t->kind[slot] != kind) {
        if (!wrote)
            return;
        t->kind[slot] = kind;
        t->writes[slot] = 0;
    }
    if (!wrote)
        t->writes[slot] = 0;
    else if (t->writes[slot] < TXKINDS_RUN)
        t->writes[slot]++;
}

bool txkinds_writes(const struct txkinds *t, uint32_t kind)
{
    const uint32_t slot = kind % TXKINDS_SLOTS;
    return t->kind[slot] == kind && t->writes[slot] == TXKINDS_RUN;
}
