/* The check that finds out whether a primary can write. */
#ifndef TANIST_SERVICE_WRITE_CHECK_H
#define TANIST_SERVICE_WRITE_CHECK_H

struct manager;

/* Any thread: a node sent an error that a full disk may have caused. The next manager_check_writes() finds out more. */
void manager_hint_disk_full(struct manager *m, int cluster);

/* Manager thread, about once a second: runs the checks of service/write_check.c that are due. */
void manager_check_writes(struct manager *m);

#endif
