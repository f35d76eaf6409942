#include "throttle.h"

#include <stddef.h>

#include "replication/base/bug.h"

static_assert(THROTTLE_ADDRESS_BURST > THROTTLE_USER_BURST + THROTTLE_ADDRESS_TOKENS &&
                  THROTTLE_ADDRESS_TOKENS > THROTTLE_USER_TOKENS,
              "one user cannot empty the bucket of its address");

/* A bucket holds `burst` tokens, and gains one in each `interval`. */
struct rate {
    int burst;
    usec_t interval;
};

static struct throttle_bucket *find_bucket(struct throttle_table *t, uint64_t key)
{
    struct throttle_bucket *set = t->sets[key % THROTTLE_SETS];
    for (int i = 0; i < THROTTLE_WAYS; i++)
        if (set[i].key == key)
            return &set[i];
    return NULL;
}

static struct throttle_bucket *make_bucket(struct throttle_table *t, uint64_t key)
{
    struct throttle_bucket *b = find_bucket(t, key), *set = t->sets[key % THROTTLE_SETS];
    if (b)
        return b;
    b = set;
    for (int i = 1; i < THROTTLE_WAYS; i++)
        if (set[i].due < b->due)
            b = &set[i];
    *b = (struct throttle_bucket){.key = key};
    return b;
}

static bool has_token(usec_t due, struct rate rate, usec_t now)
{
    return due - now <= (rate.burst - 1) * rate.interval;
}

static void spend_token(usec_t *due, usec_t interval, usec_t now)
{
    *due = (*due > now ? *due : now) + interval;
}

static enum throttle_verdict judge_bucket(struct throttle_bucket *b, struct rate rate,
                                          const struct throttle_request *r)
{
    if (!b)
        return THROTTLE_GO;
    /* The head start lets the longest waiting login win, whichever worker asks first. */
    const usec_t head_start = (r->waited < r->delay ? r->waited : r->delay) / THROTTLE_USER_TOKENS;
    /* The bucket may have been emptied under a longer delay, before a reload. */
    const usec_t latest = r->now + rate.burst * rate.interval + r->delay / THROTTLE_USER_TOKENS;
    if (b->due > latest)
        b->due = latest;
    if (b->failed_due > latest)
        b->failed_due = latest;
    if (has_token(b->due, rate, r->now + head_start))
        return THROTTLE_GO;
    return has_token(b->failed_due, rate, r->now) ? THROTTLE_BUSY : THROTTLE_FAILED;
}

static enum throttle_verdict take_spare(struct throttle *t, const struct throttle_request *r,
                                        struct throttle_token *token)
{
    const struct rate spare = {THROTTLE_SPARE_TOKENS, r->delay / THROTTLE_SPARE_TOKENS};
    struct throttle_bucket *b = make_bucket(&t->spares, r->keys.address);
    const enum throttle_verdict verdict = judge_bucket(b, spare, r);
    if (verdict == THROTTLE_GO) {
        *token = (struct throttle_token){.spare = spare.interval};
        spend_token(&b->due, token->spare, r->now);
    }
    return verdict;
}

enum throttle_verdict throttle_take(struct throttle *t, const struct throttle_request *r,
                                    struct throttle_token *token)
{
    BUG_ON(r->delay <= 0);
    const struct rate user = {THROTTLE_USER_BURST, r->delay / THROTTLE_USER_TOKENS},
                      address = {THROTTLE_ADDRESS_BURST, r->delay / THROTTLE_ADDRESS_TOKENS};
    const bool known = throttle_knows(t, r->keys, r->now);
    const enum throttle_verdict of_user =
                                    judge_bucket(find_bucket(&t->users, r->keys.user), user, r),
                                of_address = judge_bucket(
                                    find_bucket(&t->addresses, r->keys.address), address, r);
    if (of_user != THROTTLE_GO && known && r->waited >= r->delay) {
        *token = (struct throttle_token){0};
        return THROTTLE_GO;
    }
    if (of_user == THROTTLE_FAILED && known)
        return take_spare(t, r, token);
    if (of_user != THROTTLE_GO)
        return of_user;
    if (of_address != THROTTLE_GO && !known)
        return of_address;
    *token =
        (struct throttle_token){.user = user.interval, .address = known ? 0 : address.interval};
    spend_token(&make_bucket(&t->users, r->keys.user)->due, token->user, r->now);
    if (!known)
        spend_token(&make_bucket(&t->addresses, r->keys.address)->due, token->address, r->now);
    return THROTTLE_GO;
}

void throttle_refund(struct throttle *t, struct throttle_keys keys, struct throttle_token token)
{
    struct throttle_bucket *user = find_bucket(&t->users, keys.user),
                           *address = find_bucket(&t->addresses, keys.address),
                           *spare = find_bucket(&t->spares, keys.address);
    if (user)
        user->due -= token.user;
    if (address)
        address->due -= token.address;
    if (spare)
        spare->due -= token.spare;
}

void throttle_fail(struct throttle *t, struct throttle_keys keys, struct throttle_token token,
                   usec_t now)
{
    struct throttle_bucket *user = find_bucket(&t->users, keys.user),
                           *address = find_bucket(&t->addresses, keys.address),
                           *spare = find_bucket(&t->spares, keys.address);
    if (user)
        spend_token(&user->failed_due, token.user, now);
    if (address)
        spend_token(&address->failed_due, token.address, now);
    if (spare)
        spend_token(&spare->failed_due, token.spare, now);
}

void throttle_remember(struct throttle *t, struct throttle_keys keys, usec_t now)
{
    make_bucket(&t->known, keys.user)->due = now + THROTTLE_KNOWN_SEC * USEC_PER_SEC;
}

bool throttle_knows(struct throttle *t, struct throttle_keys keys, usec_t now)
{
    const struct throttle_bucket *b = find_bucket(&t->known, keys.user);
    return b && b->due > now;
}

bool throttle_hold(struct throttle *t, struct throttle_keys keys, uint32_t places)
{
    uint32_t *own = &t->held[keys.address % THROTTLE_SETS];
    if (t->n_held >= places || *own >= (places + 1) / 2)
        return false;
    t->n_held++;
    (*own)++;
    return true;
}

void throttle_release(struct throttle *t, struct throttle_keys keys)
{
    uint32_t *own = &t->held[keys.address % THROTTLE_SETS];
    BUG_ON(*own == 0);
    t->n_held--;
    (*own)--;
}

static bool take_line(struct throttle *t, uint64_t key, struct rate own, usec_t now)
{
    const struct rate all = {THROTTLE_LINES, USEC_PER_SEC / THROTTLE_LINES_PER_SEC};
    if (!has_token(t->lines_due, all, now))
        return false;
    struct throttle_bucket *b = make_bucket(&t->lines, key);
    if (!has_token(b->due, own, now))
        return false;
    spend_token(&b->due, own.interval, now);
    spend_token(&t->lines_due, all.interval, now);
    return true;
}

bool throttle_logs_refusal(struct throttle *t, uint64_t address, usec_t now)
{
    const struct rate own = {THROTTLE_ADDRESS_LINES, USEC_PER_SEC / THROTTLE_ADDRESS_LINES_PER_SEC};
    return take_line(t, address, own, now);
}

bool throttle_logs_delay(struct throttle *t, uint64_t address, usec_t now)
{
    /* The inverted key has a bucket of its own. */
    return take_line(t, ~address, (struct rate){1, 60 * USEC_PER_SEC}, now);
}
