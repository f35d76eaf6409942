# The steps that need root on a server's host: the systemd unit, sudoers and needrestart.
# shellcheck shell=bash

look_at_host() {
    local path versions=() kept
    for path in /usr/lib/postgresql/*/bin/postgres /usr/pgsql-*/bin/postgres; do
        [[ ! $path =~ ([0-9]+)/bin ]] || versions+=("${BASH_REMATCH[1]}")
    done
    say installed "${versions[*]}"
    find_kept_address
    say virtual_address "$kept"
    say addresses "$(own_addresses)"
    [[ ${given[ADDRESS]} =~ ^(127\.|::1$|$) || ! $(getent ahosts "${given[NODE_HOST]}") =~ ^(127\.|::1\ ) ]] || say loopback yes
    if has_postgres; then
        collect as_postgres look_at_server
        printf '%s\n' "$collected"
        lacks_sudo_rule || say managed yes
    else
        say data none
        say running no
    fi
    look_at_tanist
    look_at_member
    look_at_etcd
}

# Sets `unit`, and succeeds if systemd manages the cluster. The name is validated, because it comes from a folder that the user postgres
# controls.
find_cluster_unit() {
    unit=postgresql@${fact[major]-}-${fact[cluster]-}
    has_systemd && [[ ! ${given[PG_CLUSTER_CONF_ROOT]} && $unit =~ ^postgresql@[0-9]+-[[:alnum:]._-]+$ ]]
}

# Succeeds if postgres needs a sudo rule to start the cluster's unit. Sets `unit`.
lacks_sudo_rule() { find_cluster_unit && has_program sudo && ! (sudo -n -l -U postgres systemctl start "$unit" >/dev/null 2>&1); }

add_sudo_rule() {
    local file=/etc/sudoers.d/tanist-${unit//[^[:alnum:]]/-} rule="postgres ALL = (root) NOPASSWD: /usr/bin/systemctl start $unit"
    if ((EUID != 0)) || [[ -e $file ]]; then
        say todo "echo '$rule' | sudo tee -a $file"
    else
        put_file "$file" root 440 "$rule"
    fi
}

# The host's keys go back through a login that the operator trusts, which ssh-keyscan could not offer.
grant_access() {
    local keys=(/etc/ssh/ssh_host_*_key.pub)
    ((${#keys[@]} > 0)) || fail "$REFUSED" "${given[HOST]} has no ssh server. Install openssh-server there"
    collect as_postgres look_at_server
    if lacks_sudo_rule; then add_sudo_rule; fi
    if find_cluster_unit; then add_needrestart_rule "$unit"; fi
    as_postgres admit_tanist
    if has_systemd && ((EUID == 0)); then systemctl daemon-reload; fi
    awk '{print "host key:", $1, $2}' "${keys[@]}"
}

# Sets `unit` if the running server is the main process of one.
find_unit() {
    has_systemd && [[ ${fact[pid]-} =~ ^[0-9]+$ && $(<"/proc/${fact[pid]}/cgroup") =~ .*/([[:alnum:]][^/]*\.service) ]] || return 1
    unit=${BASH_REMATCH[1]}
    [[ $(systemctl show -p MainPID --value "$unit") == "${fact[pid]}" ]]
}

restart_server() {
    as_postgres expect_restart_works
    collect as_postgres look_at_server
    if find_unit; then
        systemctl --no-ask-password restart "$unit" || fail 1 "the server on ${given[HOST]} does not restart. Run there: sudo systemctl restart $unit"
    else
        as_postgres restart_without_unit
    fi
    as_postgres await_server
}
