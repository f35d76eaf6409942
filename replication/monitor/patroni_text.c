#include "patroni_text.h"

#include <jansson.h>

#include "replication/base/str.h"

enum { HTTP_OK = 200, HTTP_UNAVAILABLE = 503, SECONDS_MAX = 24 * 3600 };

/* Patroni takes a number also as a string. Returns 0 for anything else. */
static uint64_t number_of(const json_t *object, const char *key)
{
    const json_t *value = json_object_get(object, key);
    uint64_t number = 0;
    if (json_is_integer(value) && json_integer_value(value) > 0)
        return (uint64_t)json_integer_value(value);
    return json_is_string(value) && str_to_u64(json_string_value(value), &number) ? number : 0;
}

struct patroni_answer patroni_text_leader(long status, const char *text, size_t n,
                                          uint64_t system_identifier)
{
    struct patroni_answer answer = {.state = PATRONI_SILENT};
    json_t *root = json_loadb(text, n, 0, NULL);
    if ((status == HTTP_OK || status == HTTP_UNAVAILABLE) &&
        json_is_object(json_object_get(root, "patroni"))) {
        const uint64_t theirs = number_of(root, "database_system_identifier");
        answer.state = status == HTTP_OK ? PATRONI_LEADER : PATRONI_NOT_LEADER;
        if (theirs && system_identifier && theirs != system_identifier)
            answer.state = PATRONI_FOREIGN;
        answer.unlocked = json_is_true(json_object_get(root, "cluster_unlocked"));
        answer.paused = json_is_true(json_object_get(root, "pause"));
    }
    json_decref(root);
    return answer;
}

static void take_seconds(const json_t *root, const char *key, usec_t *out)
{
    const uint64_t seconds = number_of(root, key);
    if (seconds > 0 && seconds <= SECONDS_MAX)
        *out = (usec_t)seconds * USEC_PER_SEC;
}

bool patroni_text_timing(const char *text, size_t n, struct patroni_timing *timing)
{
    json_t *root = json_loadb(text, n, 0, NULL);
    const bool is_object = json_is_object(root);
    take_seconds(root, "ttl", &timing->ttl);
    take_seconds(root, "loop_wait", &timing->loop_wait);
    json_decref(root);
    return is_object;
}
