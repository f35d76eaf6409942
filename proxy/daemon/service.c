#include "service.h"

#include <systemd/sd-daemon.h>

#include "replication/base/clock.h"
#include "proxy/net/inherited.h"

void service_sockets(struct inherited *in)
{
    const int n = sd_listen_fds(1); /* a process that we start is given others */
    for (int i = 0; i < n; i++)
        if (inherited_add(in, SD_LISTEN_FDS_START + i))
            inherited_hold(in, SD_LISTEN_FDS_START + i);
}

void service_ready(void)
{
    sd_notify(0, "READY=1");
}

/* systemd compares with its own CLOCK_MONOTONIC; ours goes on while the machine sleeps. */
void service_reloading(void)
{
    sd_notifyf(0, "RELOADING=1\nMONOTONIC_USEC=%lld", (long long)clock_monotonic());
}

void service_stopping(void)
{
    sd_notify(0, "STOPPING=1");
}

void service_hands_over(int pid)
{
    sd_notifyf(0, "MAINPID=%d", pid);
}
