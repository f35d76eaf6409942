# Debian's etcd as a member of the cluster by which the tanists agree. The package's configuration and data stay as they are.
# shellcheck shell=bash

readonly ETCD_UNIT=/etc/systemd/system/etcd.service.d/tanist.conf ETCD_KEYS=/etc/etcd/tanist ETCD_DATA=/var/lib/etcd/tanist
# At the level of warnings, etcd logs every request that comes by HTTP with a certificate.
readonly ETCD_LOGGING='Environment=ETCD_LOGGER=zap ETCD_LOG_LEVEL=error'
# Without pre-vote, a member that returns from a network partition forces an election. Pre-vote is the default only from etcd 3.5 on.
readonly PRE_VOTE_LINE='Environment=ETCD_PRE_VOTE=true'

# etcd_url ADDRESS PORT
etcd_url() { if [[ $1 == *:* ]]; then echo "https://[$1]:$2"; else echo "https://$1:$2"; fi; }

# Prints the unit's line with all members, which does not depend on the order of the hosts. TEXT has those of a cluster that exists.
etcd_members() {
    local address list
    [[ ! ${given[TEXT]} ]] || { echo "Environment=ETCD_INITIAL_CLUSTER=${given[TEXT]} ETCD_INITIAL_CLUSTER_STATE=existing" && return; }
    list=$(for address in ${given[ADDRESSES]}; do echo "$address=$(etcd_url "$address" 2380)"; done | LC_ALL=C sort -u)
    echo "Environment=ETCD_INITIAL_CLUSTER=${list//$'\n'/,}"
}

etcd_unit() {
    local side
    guarded 0 cat <<END
# Written by tanist init. Only the owner of a certificate from $ETCD_KEYS/ca.crt can connect.
[Service]
Restart=always
RestartSec=2
Environment=ETCD_NAME=${given[ADDRESS]}
Environment=ETCD_DATA_DIR=$ETCD_DATA
Environment=ETCD_AUTO_COMPACTION_RETENTION=1h
Environment=ETCD_LISTEN_CLIENT_URLS=https://0.0.0.0:2379
Environment=ETCD_LISTEN_PEER_URLS=https://0.0.0.0:2380
Environment=ETCD_ADVERTISE_CLIENT_URLS=$(etcd_url "${given[ADDRESS]}" 2379)
Environment=ETCD_INITIAL_ADVERTISE_PEER_URLS=$(etcd_url "${given[ADDRESS]}" 2380)
Environment=ETCD_INITIAL_CLUSTER_TOKEN=tanist
$(etcd_members)
$ETCD_LOGGING
$PRE_VOTE_LINE
END
    for side in ETCD ETCD_PEER; do
        printf "Environment=${side}_%s\n" CLIENT_CERT_AUTH=true "TRUSTED_CA_FILE=$ETCD_KEYS/ca.crt" "CERT_FILE=$ETCD_KEYS/member.pem" "KEY_FILE=$ETCD_KEYS/member.pem"
    done
}

etcd_listens() { has_listener 2379 || has_listener 2380; }

# The package starts an etcd of one member on localhost. The request is made by bash, because etcdctl is a package of its own.
etcd_has_no_keys() {
    timeout 10 bash -c 'exec 3<>/dev/tcp/127.0.0.1/2379 && printf "GET /metrics HTTP/1.0\r\n\r\n" >&3 && cat <&3' 2>/dev/null |
        grep -x 'etcd_debugging_mvcc_keys_total 0' >/dev/null
}

# Sets `etcd`: none, unused, ours or foreign.
judge_etcd() {
    local changes=(/etc/systemd/system/etcd.servic[e] /etc/systemd/system/etcd.service.d/*.conf)
    if ! has_systemd || ! has_user etcd || ! (systemctl cat etcd.service >/dev/null 2>&1); then
        etcd=none
    elif [[ -f $ETCD_UNIT ]]; then
        etcd=ours
    elif ((${#changes[@]} > 0)) || [[ -e $ETCD_DATA ]] || grep -qsE '^[[:space:]]*[A-Z]' /etc/default/etcd; then
        etcd=foreign
    elif etcd_listens && ! { systemctl -q is-active etcd.service && etcd_has_no_keys; }; then
        etcd=foreign
    else
        etcd=unused
    fi
}

has_same_members() { grep -qxF "$(etcd_members)" "$ETCD_UNIT"; }
etcd_has_started() { [[ -d $ETCD_DATA/member/wal ]] && etcd_listens; }

look_at_etcd() {
    judge_etcd
    say etcd "$etcd"
    [[ $etcd == none || ! $(etcd --version 2>/dev/null) =~ ^etcd\ Version:\ ([[:alnum:].+-]+) ]] || say etcd_version "${BASH_REMATCH[1]}"
    [[ $etcd == ours ]] || return 0
    [[ ! -d $ETCD_DATA/member/wal ]] || say etcd_data yes
    if etcd_has_started && { [[ ${given[COORDINATED]} ]] || has_same_members; }; then say 'done' etcd; fi
}

expect_own_etcd() {
    [[ ! -f $ETCD_KEYS/ca.crt ]] || grep -qxFf <(split_certificates <"$ETCD_KEYS/ca.crt") <(split_certificates <<<"${given[ETCD_CA]}") ||
        fail "$REFUSED" "the etcd of ${given[HOST]} belongs to another cluster. Remove the host from that one first"
}

start_etcd() {
    local text host=${given[HOST]} end=$((SECONDS + 60))
    # The member is new to the cluster, so what the host has of an earlier one is void.
    [[ ! ${given[TEXT]} ]] || erase_etcd
    judge_etcd
    case $etcd in
    none) fail "$REFUSED" "$host has no etcd.service. Install etcd-server there" ;;
    foreign) fail "$REFUSED" "the etcd of $host is in use. Name it in [coordination] yourself (doc/members.md)" ;;
    ours)
        has_same_members || fail "$REFUSED" "the etcd of $host was set up with other hosts. Run tanist init with those"
        expect_own_etcd
        ! etcd_has_started || return 0
        ;;
    unused)
        store_authority
        put_file "$ETCD_KEYS/ca.crt" root 644 "${given[ETCD_CA]}"
        put_file "$ETCD_KEYS/member.pem" etcd 600 "${given[ETCD_CERTIFICATE]}"$'\n'"${given[ETCD_KEY]}"
        add_needrestart_rule etcd
        text=$(etcd_unit)
        put_file "$ETCD_UNIT" root 644 "$text"
        ;;
    esac
    systemctl daemon-reload
    systemctl -q is-enabled etcd.service || systemctl -q enable etcd.service
    systemctl reset-failed etcd.service 2>/dev/null || true
    # The start ends only when a majority of the members runs.
    systemctl --no-block restart etcd.service
    until etcd_has_started; do
        ((SECONDS < end)) || fail 1 "etcd does not start on $host. Read journalctl -u etcd there"
        pause 0.1
    done
}

