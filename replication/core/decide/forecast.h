/* What an automatic failover would do if the primary were down now. Pure.
 *
 * decide() starts a failover by this function, and status forecasts one by it, so the two cannot disagree on the same view.
 * Whether a failover may start at all (the mode, a pause, a veto) is not judged here. */
#ifndef TANIST_CORE_FORECAST_H
#define TANIST_CORE_FORECAST_H

#include "decide.h"

enum forecast {
    /* candidate_list.preferred would be promoted. */
    FORECAST_PROMOTES = 1,
    /* Too few members of the quorum could be detached from the primary. */
    FORECAST_NO_QUORUM,
    FORECAST_NO_CANDIDATE
};

/* Returns the rules by which such a failover ranks the replicas of `primary`, which is -1 if none is known. */
struct candidate_rules forecast_rules(const struct view *v, const struct decide_memory *m,
                                      const struct decide_policy *p, int primary);
/* Returns the outcome, and fills *out with the ranking. */
enum forecast forecast_failover(const struct view *v, const struct decide_memory *m,
                                const struct decide_policy *p, int primary,
                                struct candidate_list *out);

#endif
