/* Measures what the limits of the process leave for clients (RLIMIT_NOFILE, RLIMIT_AS, RLIMIT_DATA, cgroups), and publishes it in
 * proxy.room. Manager's thread. */
#ifndef TANIST_DAEMON_RESOURCES_H
#define TANIST_DAEMON_RESOURCES_H

#include <stdint.h>

struct proxy;

/* Returns the number of CPUs that the affinity and the cgroups of the process let it use. */
int64_t resources_cpus(void);

/* Prepares the allocator for a limit on memory. It is called before any thread starts. */
void resources_init(struct proxy *p);

/* Measures again. It is called before the first client comes, and once a second. */
void resources_measure(struct proxy *p);

#endif
