# Rules that keep needrestart from restarting a unit after an update of a library, as it does on Ubuntu without asking. That would stop a
# primary without a switchover, and perhaps several members of etcd at once. The rules are written even if needrestart is not installed yet.
# shellcheck shell=bash

# find_needrestart_rule UNIT: sets REPLY to the file of its rule.
find_needrestart_rule() { REPLY=/etc/needrestart/conf.d/tanist-${1//[^[:alnum:]]/-}.conf; }

# lacks_needrestart_rule UNIT. The operator may have emptied the file, so only its existence counts.
lacks_needrestart_rule() { find_needrestart_rule "$1" && ((EUID == 0)) && [[ ! -e $REPLY ]]; }

# add_needrestart_rule UNIT: writes the rule if it is missing. The file is Perl, and the key is a regular expression.
add_needrestart_rule() {
    lacks_needrestart_rule "$1" || return 0
    put_file "$REPLY" root 644 "# Written by tanist init. needrestart lists this service, but does not restart it by itself.
\$nrconf{override_rc}->{'^${1//./[.]}[.]service\$'} = 0;
1;"
}

remove_needrestart_rule() {
    find_needrestart_rule "$1"
    ((EUID != 0)) || rm -f "$REPLY"
}

# Sets `units` to the systemd units that init manages. It relies on the facts of look_at_server.
find_managed_units() {
    local unit
    units=()
    if [[ ${fact[authorized]-} ]] && find_cluster_unit; then units+=("$unit"); fi
    [[ ! -f $ETCD_UNIT ]] || units+=(etcd)
}

look_at_needrestart() {
    local unit units
    find_managed_units
    for unit in "${units[@]}"; do
        if lacks_needrestart_rule "$unit"; then say lacks_needrestart_rule yes; fi
    done
}

# Adds the missing rules on a host that an earlier version of tanist has set up.
add_needrestart_rules() {
    local unit units
    if has_postgres; then collect as_postgres look_at_server; fi
    find_managed_units
    for unit in "${units[@]}"; do add_needrestart_rule "$unit"; done
}
