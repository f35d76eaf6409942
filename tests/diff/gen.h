/* Makes steps: what a client with this state might say next. */
#ifndef TANIST_DIFF_GEN_H
#define TANIST_DIFF_GEN_H

#include <stdint.h>

#include "prng.h"
#include "step.h"
#include "wrap.h"

enum { GEN_CLIENTS_MAX = 32, GEN_NAMES = 4, GEN_KINDS = 8 };

/* What the generator believes of a client; being wrong only makes more errors. */
struct gen_client {
    uint8_t tx;      /* of the last ReadyForQuery */
    uint8_t reading; /* steps that only read, at the beginning of its next or present transaction */
    bool pinned;     /* has done what holds a server */
    bool options;    /* began with start-up parameters */
    bool listens, may_listen; /* or has done so, or ended it; by a statement that it has prepared */
    bool has_temp;            /* or has made a function in its temporary schema, or emptied that */
    char kinds[GEN_NAMES][GEN_KINDS + 1]; /* of the parameters of its prepared statements */
};

struct gen {
    struct prng prng;
    uint64_t features;
    int n_clients;
    struct wrappers wrappers;
    struct gen_client clients[GEN_CLIENTS_MAX];
};

void gen_step(struct gen *g, int client, struct step *out);
/* A login for the beginning of a round. */
void gen_login(struct gen *g, int client, bool abrupt, struct step *out);
/* All settings of the session, and who it is. */
void gen_check(struct gen *g, int client, struct step *out);

#endif
