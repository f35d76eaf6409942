/* The places at which tests change what the daemon does. In the product they do nothing
 * (test_switches.c). The binary tanist-test links tests/switches/test_switches.c instead, which reads
 * the environment. Manager's thread, unless a function says otherwise. */
#ifndef TANIST_PROXY_TEST_SWITCHES_H
#define TANIST_PROXY_TEST_SWITCHES_H

#include "replication/base/clock.h"

struct proxy;

/* Called once, before the workers start. */
void test_switches_start(struct proxy *p);
/* Called every second. */
void test_switches_tick(struct proxy *p);
/* Returns the threshold, which a test may have made longer. It is for times that no setting changes
 * and no promise depends on. Any thread. */
usec_t test_switches_stretch(usec_t threshold);

#endif
