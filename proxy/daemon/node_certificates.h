/* Looks at the certificates of the nodes that tanist verifies, by a handshake without a login. A
 * connection that stays open would never show a renewed one. Manager's thread. */
#ifndef TANIST_PROXY_NODE_CERTIFICATES_H
#define TANIST_PROXY_NODE_CERTIFICATES_H

struct proxy;

/* Begins the look at one node of p->certificates that is due, unless a look is under way. */
void node_certificates_tick(struct proxy *p);
/* Ends a look that is under way. */
void node_certificates_close(struct proxy *p);

#endif
