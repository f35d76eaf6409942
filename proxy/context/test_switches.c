#include "test_switches.h"

void test_switches_start(struct proxy *p)
{
    (void)p;
}

void test_switches_tick(struct proxy *p)
{
    (void)p;
}

usec_t test_switches_stretch(usec_t threshold)
{
    return threshold;
}
