/* The distance of a TCP peer, as the kernel has measured it. */
#ifndef TANIST_BASE_ROUND_TRIP_H
#define TANIST_BASE_ROUND_TRIP_H

#include "clock.h"

/* Returns the smoothed round trip of the socket, at most a second. It is 0 for a peer that has never
 * answered or is less than 10 ms away, and for any descriptor that is no TCP connection. */
usec_t round_trip_if_far(int fd);

#endif
