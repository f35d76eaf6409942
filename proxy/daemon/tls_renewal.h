/* Certificates, keys and CA files are read again when they change. Manager's thread. */
#ifndef TANIST_PROXY_TLS_RENEWAL_H
#define TANIST_PROXY_TLS_RENEWAL_H

struct proxy;

/* Checks the files of each listener and of [server_tls], and logs a renewal or its failure. Then it
 * updates p->certificates, and warns of those that end soon. Call once a second. */
void tls_renewal_tick(struct proxy *p);

#endif
