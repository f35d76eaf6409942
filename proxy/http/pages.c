#include "pages.h"

#include <inttypes.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/fnv.h"

#define SCRIPT "text/javascript; charset=utf-8"
#define STYLE  "text/css; charset=utf-8"

/* X(name, path, file in pages/, type) */
#define PAGES(X)                                                  \
    X(index, "/", "index.html", "text/html; charset=utf-8")       \
    X(style, "/page/style.css", "style.css", STYLE)               \
    X(main, "/page/main.js", "main.js", SCRIPT)                   \
    X(actions, "/page/actions.js", "actions.js", SCRIPT)          \
    X(activity, "/page/activity.js", "activity.js", SCRIPT)       \
    X(api, "/page/api.js", "api.js", SCRIPT)                      \
    X(charts, "/page/charts.js", "charts.js", SCRIPT)             \
    X(changes, "/page/changes.js", "changes.js", SCRIPT)          \
    X(dialog, "/page/dialog.js", "dialog.js", SCRIPT)             \
    X(dom, "/page/dom.js", "dom.js", SCRIPT)                      \
    X(findings, "/page/findings.js", "findings.js", SCRIPT)       \
    X(format, "/page/format.js", "format.js", SCRIPT)             \
    X(list, "/page/list.js", "list.js", SCRIPT)                   \
    X(members, "/page/members.js", "members.js", SCRIPT)          \
    X(pools, "/page/pools.js", "pools.js", SCRIPT)                \
    X(reads, "/page/reads.js", "reads.js", SCRIPT)                \
    X(routes, "/page/routes.js", "routes.js", SCRIPT)             \
    X(rules, "/page/rules.js", "rules.js", SCRIPT)                \
    X(state, "/page/state.js", "state.js", SCRIPT)                \
    X(statements, "/page/statements.js", "statements.js", SCRIPT) \
    X(switchover, "/page/switchover.js", "switchover.js", SCRIPT) \
    X(timeline, "/page/timeline.js", "timeline.js", SCRIPT)       \
    X(topology, "/page/topology.js", "topology.js", SCRIPT)       \
    X(uplot, "/page/uplot.js", "vendor/uplot.js", SCRIPT)         \
    X(uplot_style, "/page/uplot.css", "vendor/uplot.css", STYLE)

/* NOLINTBEGIN(bugprone-macro-parentheses): strings that become one. */

/* The assembler puts the bytes of a file here. make tells it where the compressed ones are. */
#define BYTES(name, file)                                                  \
    __asm__(".section .rodata\n"                                           \
            ".globl page_" #name ", page_" #name "_end\n"                  \
            ".hidden page_" #name ", page_" #name "_end\n"                 \
            "page_" #name ":\n"                                            \
            ".incbin \"" file "\"\n"                                       \
            "page_" #name "_end:\n"                                        \
            ".byte 0\n"                                                    \
            ".previous\n");                                                \
    extern const char page_##name[] __attribute__((visibility("hidden"))); \
    extern const char page_##name##_end[] __attribute__((visibility("hidden")));
#define X(name, path, file, type)         \
    BYTES(name, "proxy/http/pages/" file) \
    BYTES(name##_gzip, file ".gz")
PAGES(X)
#undef X

static const struct page pages[] = {
#define X(name, path_, file, type_)             \
    {.path = (path_),                           \
     .type = (type_),                           \
     .plain = {page_##name, page_##name##_end}, \
     .gzip = {page_##name##_gzip, page_##name##_gzip_end}},
    PAGES(X)
#undef X
};
/* NOLINTEND(bugprone-macro-parentheses) */

const struct page *page_find(const char *path)
{
    for (size_t i = 0; i < ARRAY_LEN(pages); i++)
        if (strcmp(pages[i].path, path) == 0)
            return &pages[i];
    return NULL;
}

/* The tag need only differ between versions. */
void page_etag(const struct page *p, char out[PAGE_ETAG_MAX])
{
    const uint64_t hash = fnv64((struct slice){p->plain.p, (size_t)(p->plain.end - p->plain.p)});
    snprintf(out, PAGE_ETAG_MAX, "W/\"%016" PRIx64 "\"", hash);
}
