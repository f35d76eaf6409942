/* The version, in one place: console, command line and Makefile read it here. Every release has its own; the first commit after a
 * release raises it (tests/release/README). It is for people and for apt: the takeover, the journal and the keys in etcd have
 * format numbers of their own. */
#ifndef TANIST_PROXY_VERSION_H
#define TANIST_PROXY_VERSION_H

#define TANIST_VERSION "0.7.0"

#endif
