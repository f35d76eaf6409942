# The node's copy of the password of SOURCE, with which it streams if it has no other login.
# shellcheck shell=bash

# Tries the very login and password file with which a standby streams. Fails if the primary refuses them; `refusal` then says why.
own_login_works() {
    local mine
    has_data && ! starts_as_primary && mine=$(setting primary_conninfo) && [[ $mine ]] || return 0
    refusal=$(query IDENTIFY_SYSTEM "$mine" replication 2>&1)
}

# A standby takes replication connections too, so the login of the time after a switchover can be tried now. A node that does not answer
# proves nothing.
check_other_sources() {
    local sources source present=("${given[NEW_HOST]}" "${given[NEW_PORT]}") status
    mapfile -t sources <<<"${given[SOURCES]-}"
    for source in "${sources[@]}"; do
        [[ $source && $source != "${present[0]}:${present[1]}" ]] || continue
        given[NEW_HOST]=${source%:*} given[NEW_PORT]=${source##*:} status=0
        own_login_works || status=$?
        given[NEW_HOST]=${present[0]} given[NEW_PORT]=${present[1]}
        [[ $status == 0 || ! $refusal =~ password|pg_hba\.conf ]] ||
            fail "$AGAIN" "the node could not stream from $source after a switchover. Correct its password file, or pg_hba.conf there: $refusal"
    done
}

# A connection that streams outlives its password. The server may have a password in its environment, which cannot be tried here.
check_own_login() {
    local text="the node's primary_conninfo cannot log in to $primary, so it would not follow a new primary"
    if own_login_works; then
        check_other_sources
        return
    fi
    [[ $refusal != *'password authentication failed'* ]] || fail "$AGAIN" "$text. Correct its password: $refusal"
    say warning "$text: $refusal"
}

# The copy is replaced only by a password that the primary accepts. This action takes no lock, so it has a temporary file of its own.
action_password() {
    local file line new status=0
    has_data || return 0
    [[ ${given[NEW_HOST]} && ${given[NEW_PORT]} ]] || fail "$REFUSED" "password needs TANIST_NEW_HOST and TANIST_NEW_PORT"
    parse_conninfo "${given[SOURCE]-}"
    line=${option[password]-} && line=${line//\\/\\\\} && line=${line//:/\\:}
    new=$(setting primary_conninfo) || fail "$AGAIN" "the node's settings cannot be read"
    parse_conninfo "$new"
    file=${option[passfile]-}
    [[ $line && $file =~ \.tanist/(.*/)?pgpass$ ]] || return 0
    [[ ! -f $file || $(<"$file") != "*:*:*:*:$line" ]] || return 0
    [[ -w ${file%/*} ]] || fail "$REFUSED" "primary_conninfo names $file, which cannot be written. Correct its passfile"
    new=$file.$BASHPID
    printf '%s\n' "*:*:*:*:$line" >"$new"
    option[passfile]=$new
    format_conninfo
    refusal=$(query IDENTIFY_SYSTEM "$REPLY" replication 2>&1) && sync "$new" && mv -f "$new" "$file" || status=$?
    rm -f "$new"
    ((status == 0)) || fail "$AGAIN" "the node cannot stream with tanist's password, so $file stays as it is: $refusal"
    sync "${file%/*}"
}
