#include "login_order.h"

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "replication/base/bytes.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/msgtype.h"

static const struct {
    enum login_order from;
    uint32_t request;
    enum login_order to;
} auth_edges[] = {
    {ORDER_STARTED, AUTH_OK, ORDER_AUTHENTICATED},
    {ORDER_STARTED, AUTH_CLEARTEXT, ORDER_PASSWORD_ASKED},
    /* PAM asks again for each of its prompts. */
    {ORDER_PASSWORD_ASKED, AUTH_CLEARTEXT, ORDER_PASSWORD_ASKED},
    {ORDER_PASSWORD_ASKED, AUTH_OK, ORDER_AUTHENTICATED},
    {ORDER_STARTED, AUTH_MD5, ORDER_MD5_ASKED},
    {ORDER_MD5_ASKED, AUTH_OK, ORDER_AUTHENTICATED},
    {ORDER_STARTED, AUTH_SASL, ORDER_SASL_BEGUN},
    {ORDER_SASL_BEGUN, AUTH_SASL_CONTINUE, ORDER_SASL_CONTINUED},
    {ORDER_SASL_CONTINUED, AUTH_SASL_FINAL, ORDER_SASL_ENDED},
    {ORDER_SASL_ENDED, AUTH_OK, ORDER_AUTHENTICATED},
};

static enum login_order after_request(enum login_order now, uint32_t request)
{
    bool known = false;
    for (size_t i = 0; i < ARRAY_LEN(auth_edges); i++) {
        if (auth_edges[i].request == request && auth_edges[i].from == now)
            return auth_edges[i].to;
        known |= auth_edges[i].request == request;
    }
    return now == ORDER_STARTED && !known ? now : ORDER_VIOLATED;
}

enum login_order login_order_next(enum login_order now, uint8_t type, const uint8_t *body, size_t n)
{
    uint8_t status;
    BUG_ON(now <= ORDER_VIOLATED || now >= ORDER_NR);
    switch (type) {
    case MSG_B_AUTHENTICATION:
        return n >= 4 ? after_request(now, be32(body)) : ORDER_VIOLATED;
    case MSG_B_ERROR_RESPONSE:
    case MSG_B_NOTICE_RESPONSE:
        return now;
    case MSG_B_NEGOTIATE_PROTOCOL_VERSION:
        return now < ORDER_READY ? now : ORDER_VIOLATED;
    case MSG_B_BACKEND_KEY_DATA:
        return now == ORDER_AUTHENTICATED ? now : ORDER_VIOLATED;
    case MSG_B_PARAMETER_STATUS:
        return now >= ORDER_AUTHENTICATED ? now : ORDER_VIOLATED;
    case MSG_B_READY_FOR_QUERY:
        return now >= ORDER_AUTHENTICATED && decode_ready(body, n, &status) == 0 && status == 'I'
                   ? ORDER_READY
                   : ORDER_VIOLATED;
    case MSG_B_ROW_DESCRIPTION:
    case MSG_B_DATA_ROW:
    case MSG_B_COMMAND_COMPLETE:
        return now == ORDER_READY ? now : ORDER_VIOLATED;
    default:
        return ORDER_VIOLATED;
    }
}
