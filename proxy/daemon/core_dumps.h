/* The setting core_dumps. Memory holds passwords and keys, so by default the process writes no core dump. Main thread. */
#ifndef TANIST_PROXY_CORE_DUMPS_H
#define TANIST_PROXY_CORE_DUMPS_H

#include <stdbool.h>

/* Sets the soft RLIMIT_CORE, which child processes inherit. Allowed dumps may be as large as the hard limit. */
void core_dumps_allow(bool allowed);

#endif
