/* The shell of core/observe/outlier.h. Manager's loop only. */
#ifndef TANIST_CLUSTER_OUTLIER_H
#define TANIST_CLUSTER_OUTLIER_H

#include "cluster_state.h"

/* Ejects the replicas that answer worse than the others, and lets recovered ones return. Call it
 * before each decision. */
void cluster_outliers(struct cluster *c);

#endif
