# Debian's keepalived, which keeps the virtual address given[VIRTUAL] with one of the members given[PEERS].
# shellcheck shell=bash

readonly KEEPALIVED_FILE=/etc/keepalived/keepalived.conf KEEPALIVED_UNIT=/etc/systemd/system/keepalived.service.d/tanist.conf
readonly KEEPALIVED_MARK='# Written by tanist init for'
# A backup takes the address after three silent seconds and a fraction. The check before that takes up to two.
readonly ELECTION_S=6

# Sets `kept` to the address of init's file, or to nothing.
find_kept_address() {
    kept=''
    [[ ! -r $KEEPALIVED_FILE || ! $(<"$KEEPALIVED_FILE") =~ ^$KEEPALIVED_MARK\ ([0-9.]+), ]] || kept=${BASH_REMATCH[1]}
}

# Prints the host's own addresses. A virtual one must get into no rule or limit, because it moves.
own_addresses() {
    local kept all
    find_kept_address
    all=" $(hostname -I 2>/dev/null) " || true
    read -r all <<<"${all/ $kept / }"
    echo "$all"
}

# Sets `link` to the interface that has the host's address, if the virtual address is in the same network.
find_link() {
    local routes
    link=$(guarded 0 ip -o -4 address show to "${given[ADDRESS]}" | awk 'NR == 1 { print $2 }')
    [[ $link && $link != lo ]] || return 1
    routes=$(guarded 0 ip -4 route show match "${given[VIRTUAL]}" dev "$link" scope link)
    [[ $routes ]]
}

# The priorities differ only so that two backups do not take the address at once. With nopreempt, a member that returns leaves the address
# and its sessions alone. Version 3 of VRRP has no password: that of version 2 travels in clear.
keepalived_conf() {
    local peer peers='' priority=250 sorted
    sorted=$(tr ' ' '\n' <<<"${given[PEERS]}" | LC_ALL=C sort -u)
    for peer in $sorted; do
        [[ $peer != *:* && $peer != "${given[ADDRESS]}" ]] || continue
        peers+="        $peer min_ttl 255"$'\n'
        (LC_ALL=C && [[ $peer > ${given[ADDRESS]} ]]) || priority=$((priority - 8))
    done
    guarded 0 cat <<END
$KEEPALIVED_MARK ${given[VIRTUAL]}, and again when the members change.
global_defs {
    enable_script_security
    script_user ${given[OWNER]}
    vrrp_check_unicast_src
    vrrp_higher_prio_send_advert true
}
vrrp_script tanist {
    script "$(type -P tanist) address check ${given[VIRTUAL]} -c ${given[CONF_FILE]}"
    interval 1
    timeout 2
    fall 2
    rise 1
    init_fail
}
vrrp_instance tanist {
    version 3
    interface $link
    state BACKUP
    nopreempt
    priority $priority
    virtual_router_id $((${given[VIRTUAL]##*.} % 255 + 1))
    advert_int 1
    unicast_src_ip ${given[ADDRESS]}
    unicast_peer {
$peers    }
    virtual_ipaddress {
        ${given[VIRTUAL]}/32
    }
    track_script {
        tanist
    }
}
END
}

# Sets `planned` to the text of keepalived's file. It is empty if the host gets none.
plan_keepalived() {
    planned=''
    [[ ${given[VIRTUAL]} && ${given[RUNS_TANIST]} ]] && find_link || return 0
    planned=$(keepalived_conf)
}

certificate_names_address() { [[ $(openssl x509 -in "${given[DIR]}/server.crt" -noout -checkip "${given[VIRTUAL]}" 2>/dev/null) != *'does NOT match'* ]]; }

# The file `reload` says that keepalived has not read its file yet.
inspect_address() {
    local kept link planned
    find_kept_address
    plan_keepalived
    if [[ $planned && -s ${given[DIR]}/server.crt ]] && ! certificate_names_address; then say certificate_lacks_address yes; fi
    if [[ ! $planned ]]; then
        [[ ! ${given[VIRTUAL]} || ! ${given[RUNS_TANIST]} ]] || say off_link yes
        [[ ! $kept ]] || say keepalived_outdated yes
    elif ! has_systemd || ! has_program keepalived; then
        say problem "${given[HOST]} lacks keepalived, which moves the virtual address. Install it there"
    elif [[ ! $kept && -s $KEEPALIVED_FILE ]]; then
        say problem "$KEEPALIVED_FILE on ${given[HOST]} is in use. Move it away, or add the address to it yourself (doc/address.md)"
    elif [[ ! $kept || $(<"$KEEPALIVED_FILE") != "$planned" || -e $KEEPALIVED_FILE.reload ]] || ! systemctl -q is-active keepalived.service; then
        say keepalived_outdated yes
    fi
}

has_address() {
    REPLY=$(guarded 0 ip -o -4 address show to "${given[VIRTUAL]}")
    [[ $REPLY ]]
}

# shellcheck disable=SC2016 # the called shell expands it
address_answers() { (timeout 1 bash -c ': <>"/dev/tcp/$0/$1"' "${given[VIRTUAL]}" "$1" 2>/dev/null); }

# machine_needs_unused PORT. A machine may drop the connection, but it still answers ARP.
machine_needs_unused() {
    local neighbour
    find_link || return 0
    address_answers "$1" || true
    neighbour=$(guarded 0 ip -4 neighbour show to "${given[VIRTUAL]}" nud reachable)
    if [[ $neighbour ]] || has_address; then say problem "${given[VIRTUAL]} is in use, as ${given[HOST]} finds. Name a free address"; fi
}

remove_address() {
    local kept
    find_kept_address
    [[ $kept ]] || return 0
    systemctl stop keepalived.service
    remove_needrestart_rule keepalived
    rm -f "$KEEPALIVED_UNIT" "$KEEPALIVED_FILE.reload"
    systemctl daemon-reload
    rm "$KEEPALIVED_FILE"
}

# await_election PORT SERVED: a host that receives no advertisements would take the address too.
await_election() {
    local end=$((SECONDS + ELECTION_S))
    while [[ $2 ]] && ((SECONDS <= end)); do
        if has_address; then
            remove_address
            fail 1 "${given[HOST]} receives no advertisements from the member that has ${given[VIRTUAL]}. Let the firewalls pass VRRP, which is IP protocol 112"
        fi
        pause 0.2
    done
    end=$((SECONDS + 5 * ELECTION_S))
    until address_answers "$1"; do
        if ((SECONDS > end)); then
            remove_address
            fail 1 "${given[HOST]} does not reach ${given[VIRTUAL]}. Read journalctl -u keepalived. If the network forbids such an address, remove virtual_address from ${given[CONF_FILE]}, and use tanist config haproxy"
        fi
        pause 0.2
    done
}

# set_up_address PORT. At a shutdown of the host, keepalived outlasts tanist, whose last transactions need the address.
set_up_address() {
    local kept link planned served=''
    find_kept_address
    plan_keepalived
    if [[ ! $planned ]]; then
        remove_address
        return
    fi
    if [[ ! $kept ]] && address_answers "$1"; then served=yes; fi
    add_needrestart_rule keepalived
    put_file "$KEEPALIVED_UNIT" root 644 $'# Written by tanist init.\n[Unit]\nBefore=tanist.service\n[Service]\nRestart=always\nRestartSec=1'
    put_file "$KEEPALIVED_FILE.reload" root 644 ''
    put_file "$KEEPALIVED_FILE" root 644 "$planned"
    systemctl daemon-reload
    systemctl -q is-enabled keepalived.service || systemctl -q enable keepalived.service
    systemctl reload-or-restart keepalived.service || fail 1 "keepalived does not start on ${given[HOST]}. Read journalctl -u keepalived there"
    [[ $kept ]] || await_election "$1" "$served"
    rm "$KEEPALIVED_FILE.reload"
}
