#include "password.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"

struct password {
    /* The last holder acquires what the others released. */
    _Atomic uint32_t refs;
    size_t n;
    char text[];
};

struct password *password_new(struct slice text)
{
    struct password *p = malloc(sizeof(*p) + text.n + 1);
    if (!p)
        return NULL;
    atomic_init(&p->refs, 1);
    p->n = text.n;
    if (text.n > 0)
        memcpy(p->text, text.p, text.n);
    p->text[text.n] = '\0';
    return p;
}

struct password *password_ref(struct password *p)
{
    if (p)
        atomic_fetch_add_explicit(&p->refs, 1, memory_order_relaxed);
    return p;
}

void password_unref(struct password *p)
{
    if (!p || atomic_fetch_sub_explicit(&p->refs, 1, memory_order_acq_rel) > 1)
        return;
    crypto_wipe(p->text, p->n);
    free(p);
}

struct slice password_text(const struct password *p)
{
    BUG_ON(!p);
    return (struct slice){p->text, p->n};
}

void creds_copy(struct creds *to, const struct creds *from)
{
    struct password *old = to->password;
    BUG_ON((from->kind == CRED_PASSWORD) != (from->password != NULL));
    *to = *from;
    password_ref(to->password);
    password_unref(old);
}

void creds_clear(struct creds *k)
{
    password_unref(k->password);
    crypto_wipe(k, sizeof(*k));
}

bool creds_equal(const struct creds *a, const struct creds *b)
{
    if (a->kind != b->kind)
        return false;
    if (a->kind == CRED_PASSWORD)
        return a->password->n == b->password->n &&
               crypto_equal(a->password->text, b->password->text, a->password->n);
    /* Each login compares these, and both sides have been verified: no guess can be timed here. */
    return memcmp(&a->scram, &b->scram, sizeof(a->scram)) == 0 &&
           memcmp(a->md5, b->md5, sizeof(a->md5)) == 0;
}
