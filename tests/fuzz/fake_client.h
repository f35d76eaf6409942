/* The daemon's clients. They log in by themselves if asked to, and check what they receive. */
#ifndef TANIST_FUZZ_FAKE_CLIENT_H
#define TANIST_FUZZ_FAKE_CLIENT_H

#include "proxy/client/client_events.h"
#include "proxy/wire/scram.h"
#include "proxy/wire/startup.h"
#include "peer.h"

enum { FAKE_CLIENTS_MAX = 6 };

struct fake_client {
    struct peer peer;
    /* The listener that the next connection comes through. */
    struct client_entry entry;
    /* The client answers authentication requests with this; NULL: the script does. */
    const char *password;
    /* The client may be let in: it has the password, or was never required to. */
    bool entitled;
    /* A script has sent unframed bytes, so answers may be unframed too (SSLRequest). */
    bool raw;
    char user[64];
    uint32_t pid, key_len;
    uint8_t key[STARTUP_KEY_MAX];
    struct scram_client scram;
};

extern struct fake_client fake_clients[FAKE_CLIENTS_MAX];

/* Appends a start-up packet for "USER DATABASE [NAME VALUE]...". `password` is lent. */
void fake_client_login(struct fake_client *c, struct slice words, const char *password);
/* Appends a CancelRequest for the session of `target`. */
void fake_client_cancel(struct fake_client *c, const struct fake_client *target);
/* Lets every client read and send. Returns true if anything moved. */
bool fake_clients_turn(void);
/* Closes all clients, and forgets what scripts have set. */
void fake_clients_reset(void);

#endif
