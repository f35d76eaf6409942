/* The input of a connection in COPY mode. */
#include "pgconn_private.h"

enum { READS_MAX = 64 };

/* Returns how many whole messages libpq had, or an error. */
static int deliver_messages(PGconn *pq, const struct pgconn_copy *copy, struct err *e)
{
    for (int n = 0;; n++) {
        char *data = NULL;
        const int length = PQgetCopyData(pq, &data, 1);
        if (length <= 0)
            return length == 0 ? n : ERR_EOF;
        const int rc = copy->on_data(copy->arg, data, (size_t)length, e);
        PQfreemem(data);
        if (rc < 0)
            return rc;
    }
}

/* When libpq's buffer is full, the rest of an encrypted record stays where no poll sees it. A full
 * buffer holds a whole message, so a read that brings none has left nothing behind. */
bool pgconn_copy_read(PGconn *pq, const struct pgconn_copy *copy, struct err *e)
{
    const int reads = PQsslInUse(pq) || PQgssEncInUse(pq) ? READS_MAX : 1;
    int n = 1;
    for (int i = 0; i < reads && n > 0; i++)
        n = PQconsumeInput(pq) ? deliver_messages(pq, copy, e) : ERR_EOF;
    return n >= 0;
}
