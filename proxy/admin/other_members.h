/* The console among members: asking the others for their rows, and answering them. Manager's thread.
 *
 * A question is the text of a console command, which the other member runs for itself alone
 * (console_req.for_member), or OTHER_MEMBERS_HISTORY. The reply to a command that has failed is a
 * table with the columns `refused` and `error`. Nothing is sent while nobody asks. */
#ifndef TANIST_PROXY_ADMIN_OTHER_MEMBERS_H
#define TANIST_PROXY_ADMIN_OTHER_MEMBERS_H

#include <stddef.h>

struct proxy;
struct table;

/* The reply has the rows of console_hooks.history_rows. */
#define OTHER_MEMBERS_HISTORY "history"

/* The room for a list of those that do not answer. A longer one is cut. */
enum { SILENT_TEXT_MAX = 256 };

struct other_members_question {
    const char *text;
    /* The name of the only member to ask, or NULL for all. */
    const char *member;
    /* This gets the name and the rows (both lent) of each member that replies. */
    void (*on_rows)(void *arg, const char *member, const struct table *rows);
    /* This comes once, within a second and maybe within the call. `silent` is empty, or a list
     * such as "member a, member b" of those that have neither left nor replied. */
    void (*done)(void *arg, const char *silent);
    void *arg;
};

/* Sends the question to the other members. Without etcd there are none. */
void other_members_ask(struct proxy *p, const struct other_members_question *q);

/* Answers the question of another member. `done` comes once, maybe within the call, and borrows the
 * reply. That is NULL if there is none. */
void other_members_answer(struct proxy *p, const char *question,
                          void (*done)(void *arg, const struct table *reply), void *arg);

/* Writes this member's name, which is empty without etcd. */
void other_members_own_name(const struct proxy *p, char *out, size_t cap);
/* Returns true if a member has this name. */
bool other_members_know(const struct proxy *p, const char *name);

#endif
