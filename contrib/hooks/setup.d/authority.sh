# init's authorities: etcd-ca signs the certificates of etcd, and nodes-ca those of the servers. Each member has their keys, so that any of
# them can add a host. If a key is lost, a second authority joins the first one in its file.
#
# KIND is etcd, which is the default, or nodes. The certificates are in given[ETCD_CA] and given[NODES_CA].
# shellcheck shell=bash

readonly AUTHORITY='tanist etcd authority'

# Prints the certificates of the standard input, each in one line with | for a newline.
split_certificates() { awk '{ printf "%s%s", $0, /^-----END/ ? "\n" : "|" }'; }

# find_signer [KIND]: sets `signer_key` to the path of this machine's key, and `signer` to the certificate that fits it.
find_signer() {
    local ca=${given[DIR]}/${1:-etcd}-ca public
    signer_key=$ca.key
    [[ -f $ca.crt ]] && public=$(openssl pkey -in "$ca.key" -pubout 2>/dev/null) || return 1
    while IFS= read -r signer; do
        signer=${signer//|/$'\n'}
        [[ $(openssl x509 -noout -pubkey <<<"$signer") != "$public" ]] || return 0
    done < <(split_certificates <"$ca.crt")
    return 1
}

# has_authorities FILE [KIND]
has_authorities() {
    local kind=${2:-etcd}
    [[ -f $1 ]] && ! grep -qvxFf "$1" <<<"${given[${kind^^}_CA]}"
}

# add_authorities FILE [KIND]
add_authorities() {
    local text='' kind=${2:-etcd}
    ! has_authorities "$1" "$kind" || return 0
    [[ ! -f $1 ]] || text=$(<"$1")$'\n'
    text=$(split_certificates <<<"$text${given[${kind^^}_CA]}" | awk '!seen[$0]++' | tr '|' '\n')
    put_file "$1" root 644 "$text"
}

# make_authority [KIND]. Two authorities with one name would be taken for each other.
make_authority() {
    local key kind=${1:-etcd}
    ! find_signer "$kind" || return 0
    new_key
    key=$REPLY
    sign "$key" '' "CN=${AUTHORITY/etcd/$kind} $(openssl rand -hex 4)" "$ETCD_DAYS" authority
    given[${kind^^}_CA]=$REPLY
    add_authorities "${given[DIR]}/$kind-ca.crt" "$kind"
    put_file "${given[DIR]}/$kind-ca.key" root 600 "$key"
}

# read_authority [KIND]
read_authority() {
    local kind=${1:-etcd} ca=${given[DIR]}/${1:-etcd}-ca
    given+=([${kind^^}_CA]='' [${kind^^}_CA_KEY]='')
    [[ ! -r $ca.crt ]] || given[${kind^^}_CA]=$(cat "$ca.crt")
    [[ ! -r $ca.key ]] || given[${kind^^}_CA_KEY]=$(cat "$ca.key")
}

# is_own_authority LINE KIND: LINE is one of split_certificates.
is_own_authority() { [[ $(openssl x509 -noout -subject <<<"${1//|/$'\n'}" 2>/dev/null) == *"${AUTHORITY/etcd/$2}"* ]]; }

# has_own_authority KIND
has_own_authority() {
    local file=${given[DIR]}/$1-ca.crt all one
    [[ -f $file ]] || return 1
    all=$(split_certificates <"$file")
    while IFS= read -r one; do
        ! is_own_authority "$one" "$1" || return 0
    done <<<"$all"
    return 1
}

# The etcd that init has set up here stays init's, also with an authority that the operator has put in place of the first.
look_at_own_authority() {
    if has_own_authority etcd || { [[ -f $ETCD_UNIT ]] && cmp -s "$ETCD_KEYS/ca.crt" "${given[DIR]}/etcd-ca.crt"; }; then say own_authority yes; fi
    if find_signer; then say authority_key yes; fi
}

# The pair of tanist stays on this machine; the member's pair goes into `given`. The HTTP gateway of etcd logs in with the member's
# certificate, and refuses a common name once etcd has users.
make_etcd_certificates() {
    make_authority
    find_signer
    read_authority
    make_pair "${given[DIR]}/etcd-client" "${given[OWNER]}" "$signer" O=tanist "$ETCD_DAYS" client
    new_key
    given[ETCD_KEY]=$REPLY
    sign "$REPLY" "$signer" O=etcd "$ETCD_DAYS" server,client "${given[ADDRESS]}" "${given[HOST]}" localhost 127.0.0.1
    given[ETCD_CERTIFICATE]=$REPLY
}

# ---- On a host ----

lacks_authority_key() { [[ ${given[ETCD_CA_KEY]} && ! -e ${given[DIR]}/etcd-ca.key ]]; }
etcd_is_current() { has_authorities "$ETCD_KEYS/ca.crt" && grep -q ETCD_LOG_LEVEL "$ETCD_UNIT" && [[ ! -e $ETCD_KEYS/restart ]]; }

knows_authority() {
    has_authorities "${given[DIR]}/etcd-ca.crt" || return 1
    [[ ! -f $ETCD_UNIT ]] || { etcd_is_current && ! lacks_authority_key; }
}

store_authority() {
    add_authorities "${given[DIR]}/etcd-ca.crt"
    if lacks_authority_key; then put_file "${given[DIR]}/etcd-ca.key" root 600 "${given[ETCD_CA_KEY]}"; fi
}

# etcd reads its authorities only when it starts. The file `restart` says that it has not done so yet.
share_authority() {
    [[ -f $ETCD_UNIT ]] || given[ETCD_CA_KEY]=''
    store_authority
    reload_tanist || fail 1 "tanist on ${given[HOST]} does not reload: $REPLY"
    [[ -f $ETCD_UNIT ]] && ! etcd_is_current || return 0
    put_file "$ETCD_KEYS/restart" root 644 ''
    add_authorities "$ETCD_KEYS/ca.crt"
    grep -q ETCD_LOG_LEVEL "$ETCD_UNIT" || add_lines "$ETCD_UNIT" "$ETCD_LOGGING"
    systemctl daemon-reload
    systemctl restart etcd.service || fail 1 "etcd does not restart on ${given[HOST]}. Read journalctl -u etcd there"
    rm "$ETCD_KEYS/restart"
}
