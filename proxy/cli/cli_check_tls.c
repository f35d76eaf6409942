#include "cli_check_tls.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/networks.h"
#include "proxy/conf/proxy_conf.h"

/* A proxy on this host brings clients from other hosts. */
static bool serves_only_this_host(const struct listen_conf *l)
{
    return !*l->proxy_protocol_from && (strcmp(l->address, "localhost") == 0 ||
                                        networks_contain("127.0.0.0/8, ::1", slice_of(l->address)));
}

void cli_check_plain_listeners(const struct config *c)
{
    int local = 0;
    for (int i = 0; i < c->n_listens; i++) {
        const struct listen_conf *l = &c->listens[i];
        if (l->tls != TLS_OFF)
            continue;
        if (serves_only_this_host(l))
            local++;
        else
            fprintf(stderr,
                    "warning: the nodes offer TLS, but [listen %s] does not, so clients with "
                    "sslmode=prefer connect unencrypted: set tls, tls_cert_file and tls_key_file\n",
                    l->name);
    }
    /* Debian's default cluster has ssl = on, and our default listener is on loopback, where nothing is exposed. */
    if (local == c->n_listens)
        fprintf(stderr,
                "note: the nodes offer TLS, but tanist, which listens only on loopback, does "
                "not: set tls in [listen] for clients with sslmode=require\n");
}
