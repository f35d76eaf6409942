/* `tanist serve --crash-at TOKEN`: shows what a crash in the middle of a failover leaves behind. */
#ifndef TANIST_REPLICATION_CRASH_AT_H
#define TANIST_REPLICATION_CRASH_AT_H

/* Chooses the state or effect of the failover machine, by its name. token is lent for ever. Call it
 * before any thread starts. */
void crash_at_set(const char *token);
/* Ends the process with code 70, without any clean-up, if token is the chosen one. */
void crash_at(const char *token);

#endif
