#include "other_types.h"

#include <string.h>

#include "proxy/session/marks.h"
#include "proxy/wire/errresp.h"
#include "proxy/client/own/forward.h"
#include "proxy/client/state/client.h"

#define REFUSED_NAME PSTMT_NAME_PREFIX "refuses: another session's types"

bool other_types_refuse(struct client *c, const struct frame *f, struct step *out)
{
    if (!marks_refuse_types(&c->session))
        return false;
    *out = forward_failure(c, f, REFUSED_NAME);
    return true;
}

const struct errresp *other_types_error(struct slice error)
{
    static const struct errresp refusal = {
        .code = ERRRESP_SERIALIZATION_FAILURE,
        .severity = ERRRESP_SEV_ERROR,
        .message = "this server connection may have compiled a PL/pgSQL function with the types "
                   "of another search_path",
        .hint = "Run the transaction again: it will get another connection. A session that SHOW "
                "PINS lists must connect again."};
    return memmem(error.p, error.n, REFUSED_NAME, sizeof(REFUSED_NAME) - 1) ? &refusal : nullptr;
}
