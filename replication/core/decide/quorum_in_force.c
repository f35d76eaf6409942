#include "quorum_in_force.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/str.h"

void quorum_in_force(const char *names, const struct view *v, struct quorum_record *out)
{
    *out = (struct quorum_record){0};
    if (!quorum_text_is_ours(names))
        return;
    const uint64_t secret = strtoull(strchr(names, '_') + 1, NULL, 16);
    const unsigned long k = strtoul(strchr(names, ' ') + 1, NULL, 10);
    struct quorum_config c = {0};
    for (int i = 0; i < v->n_nodes && c.n < QUORUM_MEMBERS_MAX; i++) {
        char name[QUORUM_NAME_MAX];
        quorum_name(secret, v->nodes[i].name, name);
        if (strstr(names, name))
            (void)str_copy(c.members[c.n++], TOPO_NAME_MAX, v->nodes[i].name);
    }
    if (k == 0 || k > (unsigned long)c.n)
        return;
    c.k = (int)k;
    out->secret = secret;
    out->n = 2;
    out->c[1] = c;
}
