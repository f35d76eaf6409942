#include "lone_parse_shape.h"

#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"

bool lone_parse_is_request(const uint8_t *p, size_t n)
{
    struct frame f = {0};
    return frame_next(p, n, FRAME_FRONTEND, &f) == FRAME_OK && f.type == MSG_F_PARSE &&
           f.body_len > 0 && n == (size_t)f.total + FRAME_HEADER && p[FRAME_HEADER] != '\0' &&
           frame_next(p + f.total, FRAME_HEADER, FRAME_FRONTEND, &f) == FRAME_OK &&
           f.type == MSG_F_SYNC && f.body_len == 0;
}

bool lone_parse_is_success(const uint8_t *p, size_t n, uint32_t turns)
{
    struct frame f = {0};
    uint32_t ready = 0;
    for (size_t at = 0; at < n; at += f.total) {
        if (frame_next(p + at, n - at, FRAME_BACKEND, &f) != FRAME_OK || f.total > n - at ||
            f.type == MSG_B_ERROR_RESPONSE || f.type == MSG_B_NOTICE_RESPONSE)
            return false;
        ready += f.type == MSG_B_READY_FOR_QUERY;
    }
    return f.type == MSG_B_READY_FOR_QUERY && ready == turns;
}
