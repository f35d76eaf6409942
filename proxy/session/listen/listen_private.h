/* Messages between the workers' side of LISTEN (listen.c) and the hub on the manager's thread (listen_hub.c). */
#ifndef TANIST_SESSION_LISTEN_PRIVATE_H
#define TANIST_SESSION_LISTEN_PRIVATE_H

#include <stdint.h>

#include "replication/service/channels.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/context/note.h"

struct hub_msg {
    int worker, cluster;
    uint64_t number; /* of a sync; milliseconds of a gap */
    char dbname[CONF_NAME_MAX], channel[CHANNELS_NAME_MAX];
};

struct hub_notification {
    struct hub_msg on;
    int pid;
    char payload[];
};

enum { LISTEN_KEY_MAX = 160 };

/* What is known by (cluster, database, channel). The length tells where the database's name ends. */
void listen_key(char key[LISTEN_KEY_MAX], int cluster, const char *dbname, const char *channel);
struct hub_msg listen_msg(int cluster, const char *dbname, const char *channel);

/* These notes go to the hub. The worker wants a channel, or no longer, or asks for a note when it has all that was sent until now. */
note_fn hub_on_want, hub_on_drop, hub_on_sync;
/* These go to workers. The channel is heard; the syncs up to that number are done; what was sent for a while is lost. */
note_fn listen_on_heard, listen_on_synced, listen_on_gap;
/* This one has a struct hub_notification. */
note_fn listen_on_notification;

#endif
