# Rules that keep needrestart from restarting a unit after an update of a library, as it does on Ubuntu without asking. That would stop a
# primary without a switchover, and perhaps several members of etcd at once. The rules are written even if needrestart is not installed yet.
# shellcheck shell=bash

# find_needrestart_rule UNIT: sets REPLY to the file of its rule.
find_needrestart_rule() { REPLY=/etc/needrestart/conf.d/tanist-${1//[^[:alnum:]]/-}.conf; }

# add_needrestart_rule UNIT: writes the rule unless its file exists, which the operator may have emptied. The file is Perl, and the key is a
# regular expression.
add_needrestart_rule() {
    find_needrestart_rule "$1"
    ((EUID == 0)) && [[ ! -e $REPLY ]] || return 0
    put_file "$REPLY" root 644 "# Written by tanist init. needrestart lists this service, but does not restart it by itself.
\$nrconf{override_rc}->{'^${1//./[.]}[.]service\$'} = 0;
1;"
}

remove_needrestart_rule() {
    find_needrestart_rule "$1"
    ((EUID != 0)) || rm -f "$REPLY"
}
