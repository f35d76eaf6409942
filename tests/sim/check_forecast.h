/* The comparison of status with the decision. */
#ifndef TANIST_SIM_CHECK_FORECAST_H
#define TANIST_SIM_CHECK_FORECAST_H

struct sim;
struct sim_daemon;

/* Call it before the daemon takes a failed probe of `node`, an index of its view. If that is the leader's first sign of the
 * primary's death, the successor that status names must be the one that the decision would choose. */
void sim_check_forecast(struct sim *s, struct sim_daemon *d, int node);

#endif
