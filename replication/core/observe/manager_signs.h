/* The other failover managers that the probe recognises on a server. */
#ifndef TANIST_CORE_MANAGER_SIGNS_H
#define TANIST_CORE_MANAGER_SIGNS_H

#include <string.h>

/* Returns true if the manager is a managed service. Such a service stops the primary before it fails over, so a replica that is
 * promoted beside a running primary has been detached. */
static inline bool manager_is_service(const char *manager)
{
    return strcmp(manager, "Amazon RDS") == 0 || strcmp(manager, "Cloud SQL") == 0 ||
           strcmp(manager, "Azure") == 0;
}

#endif
