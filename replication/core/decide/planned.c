#include "planned.h"

static bool move(struct planned *p, enum planned_state to, usec_t now)
{
    if (p->state == to)
        return false;
    *p = (struct planned){.state = to, .since = now};
    return true;
}

bool planned_pause(struct planned *p, usec_t now)
{
    return move(p, PLANNED_PAUSED, now);
}

bool planned_resume(struct planned *p, usec_t now)
{
    return move(p, PLANNED_OVER, now);
}

void planned_recall(struct planned *p, enum planned_state was, usec_t now)
{
    (void)move(p, was == PLANNED_PAUSED ? PLANNED_LEFT : was, now);
}

bool planned_check(struct planned *p, const struct health *primary, bool anew, usec_t now)
{
    const bool starts =
        primary->reason == HEALTH_STARTING || primary->reason == HEALTH_STARTING_LONG;
    const usec_t most = starts ? PLANNED_STARTING_MAX : PLANNED_ABSENT_MAX;
    if ((p->state != PLANNED_LEFT && p->state != PLANNED_OVER) || anew)
        return false;
    if (primary->verdict != HEALTH_OK && (p->state == PLANNED_LEFT || now - p->since < most))
        return false;
    return move(p, PLANNED_NONE, now);
}
