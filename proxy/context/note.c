#include "note.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/loop.h"
#include "proxy/wire/crypto.h"

struct note {
    struct loop_msg msg;
    note_fn *fn;
    size_t size;
    max_align_t copy[];
};

static void on_note(struct loop_msg *m, struct loop *on)
{
    struct note *n = CONTAINER_OF(m, struct note, msg);
    n->fn(on->data, n->copy);
    crypto_wipe(n->copy, n->size);
    free(n);
}

bool note_send(struct loop *to, note_fn *fn, const void *data, size_t size)
{
    struct note *n = malloc(sizeof(*n) + size);
    if (!n)
        return false;
    *n = (struct note){.msg.run = on_note, .fn = fn, .size = size};
    if (size)
        memcpy(n->copy, data, size);
    loop_post(to, &n->msg);
    return true;
}
