/* What a client's DDL means for other sessions. Worker's thread. */
#ifndef TANIST_CLIENT_DEFINITIONS_H
#define TANIST_CLIENT_DEFINITIONS_H

struct client;

/* Makes what its transaction has defined, passwords too, count for everybody. Call it before the client learns of the commit. */
void client_publish_ddl(struct client *c);

#endif
