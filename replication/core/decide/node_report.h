/* The actions of node_command, and what its output and its exit status say. Pure. */
#ifndef TANIST_CORE_NODE_REPORT_H
#define TANIST_CORE_NODE_REPORT_H

#include "replication/core/topology.h"

enum node_action {
    NODE_ACTION_NONE = 0,
    NODE_ACTION_CHECK,
    NODE_ACTION_STATUS,
    NODE_ACTION_START_REPLICA,
    NODE_ACTION_START_PRIMARY,
    NODE_ACTION_STOP,
    NODE_ACTION_RESTART,
    NODE_ACTION_REWIND,
    NODE_ACTION_CLONE,
    NODE_ACTION_DISCARD,
    NODE_ACTION_PASSWORD,
    NODE_ACTION_TLS,
    NODE_ACTION_NR
};

enum node_result {
    NODE_RESULT_DONE = 1,
    NODE_RESULT_AGAIN,      /* a host cannot be reached, or another command works on the node */
    NODE_RESULT_NEEDS_COPY, /* only a new copy helps */
    NODE_RESULT_REFUSED,    /* nothing was changed, and repeating will not help */
    NODE_RESULT_FAILED
};

enum { NODE_REPORT_TEXT_MAX = 512, NODE_REPORT_WARNINGS_MAX = 8 };

/* What one action has said so far. Zeroed: nothing. Texts are empty where it said nothing. */
struct node_report {
    enum node_result result; /* 0 while it runs */
    char step[16];
    char state[16]; /* running, stopped, empty or unfinished */
    char role[16];
    /* How the action "check" has reached the node. */
    char link[16];
    uint32_t timeline; /* 0: not said */
    lsn_t checkpoint;  /* the start of the shutdown checkpoint; 0: not said */
    uint64_t done_kb, total_kb;
    char wal_kept[NODE_REPORT_TEXT_MAX], old_data[NODE_REPORT_TEXT_MAX];
    /* The names of the server's executable and libraries that were replaced on disk after the
     * running server loaded them. */
    char replaced[NODE_REPORT_TEXT_MAX];
    /* The keywords of TLS with which the action "tls" has logged in. */
    char tls[NODE_REPORT_TEXT_MAX];
    char error[NODE_REPORT_TEXT_MAX];
    int n_warnings;
    char warnings[NODE_REPORT_WARNINGS_MAX][NODE_REPORT_TEXT_MAX];
};

/* Takes a line of output. Returns false if it is free text, not "tanist: KEY=VALUE". */
bool node_report_take(struct node_report *r, const char *line);
/* Returns the progress of a copy from 0 to 100, or -1 if none was reported. */
int node_report_percent(const struct node_report *r);
/* Returns true if the action "status" has found a running primary. */
bool node_report_runs_as_primary(const struct node_report *r);
/* Returns the meaning of an exit status; -1 stands for a signal or a timeout. */
enum node_result node_report_result(int exit_status);

/* Returns the value of TANIST_ACTION. */
const char *node_report_action_name(enum node_action a);

#endif
