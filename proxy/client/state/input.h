/* The cursor of the request loop in a client's input. Pure. */
#ifndef TANIST_STATE_INPUT_H
#define TANIST_STATE_INPUT_H

#include <stddef.h>
#include <stdint.h>

/* What becomes of the rest of a message that has arrived in part. */
enum input_rest {
    /* The rest follows the head. Until then, the server must be sent nothing else. */
    INPUT_REST_FORWARDED = 0,
    INPUT_REST_DROPPED,
    /* Each piece is sent as a CopyData message of its own (request/copy_in.h). */
    INPUT_REST_COPY_DATA,
};

struct client_input {
    /* The view is the rest of client.in or of the worker's buffer. Outside the loop it is NULL. */
    const uint8_t *view;
    size_t view_n;
    /* The batch accounts for this many bytes of the view already. */
    size_t inspected;
    /* This many bytes of a message are still to come. */
    uint32_t forward_left;
    enum input_rest rest;
};

/* Lends the cursor these bytes. NULL and 0 end the loan. */
static inline void input_view(struct client_input *in, const uint8_t *p, size_t n)
{
    in->view = p;
    in->view_n = n;
}
/* Moves past n bytes, which the view must have. */
static inline void input_advance(struct client_input *in, size_t n)
{
    in->view += n;
    in->view_n -= n;
}

/* Records that the batch accounts for one more message of n bytes; or for none of the view. */
static inline void input_add_inspected(struct client_input *in, size_t n)
{
    in->inspected += n;
}
static inline void input_inspect_anew(struct client_input *in)
{
    in->inspected = 0;
}
/* Takes the next message off that record. Returns false if it has yet to be inspected. */
static inline bool input_use_inspected(struct client_input *in, size_t n)
{
    const bool known = in->inspected >= n;
    in->inspected = known ? in->inspected - n : 0;
    return known;
}

/* Records that n bytes of a message have not come yet, and what becomes of them. */
static inline void input_forward_rest(struct client_input *in, uint32_t n)
{
    in->forward_left = n;
    in->rest = INPUT_REST_FORWARDED;
}
static inline void input_drop_rest(struct client_input *in, uint32_t n)
{
    in->forward_left = n;
    in->rest = INPUT_REST_DROPPED;
}
static inline void input_copy_rest(struct client_input *in, uint32_t n)
{
    in->forward_left = n;
    in->rest = INPUT_REST_COPY_DATA;
}
/* Records that n of those bytes have come. */
static inline void input_use_rest(struct client_input *in, uint32_t n)
{
    in->forward_left -= n;
}
/* Returns true if a server was sent the head of a message, and lacks the rest. */
static inline bool input_owes_rest(const struct client_input *in)
{
    return in->forward_left > 0 && in->rest == INPUT_REST_FORWARDED;
}

#endif
