#include "registers.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool split_forms(char *field, struct register_forms *out)
{
    while (field && out->n < REGISTER_FORMS_MAX)
        out->sql[out->n++] = strsep(&field, "|");
    return out->n > 0 && !field;
}

static bool parse_register(struct own_register *r)
{
    char *rest = r->line, *end = strchr(rest, '\n');
    if (!end)
        return false;
    *end = 0;
    r->writes_permille = (unsigned)strtoul(strsep(&rest, "\t"), NULL, 10);
    if (!split_forms(strsep(&rest, "\t"), &r->writes) ||
        !split_forms(strsep(&rest, "\t"), &r->reads))
        return false;
    const char *traits = rest ? strsep(&rest, "\t") : "";
    r->ddl = strstr(traits, "ddl") != NULL;
    r->direct = strstr(traits, "direct") != NULL;
    r->varied = strstr(traits, "varied") != NULL;
    r->reindexed = strstr(traits, "reindexed") != NULL;
    r->reloaded = strstr(traits, "reloaded") != NULL;
    r->reporter = strstr(traits, "reporter") != NULL;
    r->timed = strstr(traits, "timed") != NULL;
    r->awaited = strstr(traits, "awaited") != NULL;
    r->conninfo = strsep(&rest, "\t");
    r->subscriber = rest;
    return true;
}

unsigned registers_load(const char *path, struct own_register *out, unsigned max)
{
    FILE *in = fopen(path, "r");
    if (!in)
        return 0;
    unsigned n = 0;
    bool valid = true;
    while (valid && n < max && fgets(out[n].line, sizeof(out[n].line), in))
        valid = parse_register(&out[n++]);
    return fclose(in) == 0 && valid ? n : 0;
}
