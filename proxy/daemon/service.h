/* What systemd gives this process and receives from it: sd_notify(3), sd_listen_fds(3). Without systemd nothing happens. Both protocols are
 * stable and small, so no build needs libsystemd. Manager's thread, and before it the main one. */
#ifndef TANIST_PROXY_SERVICE_H
#define TANIST_PROXY_SERVICE_H

struct inherited;

/* Sockets of a .socket unit. */
void service_sockets(struct inherited *in);

void service_ready(void); /* also behind service_reloading */
void service_reloading(void);
void service_stopping(void);
/* Another process is the daemon from now on. */
void service_hands_over(int pid);

#endif
