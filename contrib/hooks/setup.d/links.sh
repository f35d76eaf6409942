# Verified TLS between the hosts: the authority nodes-ca, the servers' certificates, and the replicas' streams.
# shellcheck shell=bash

# The key and the certificate are one file beside postgresql.conf, so that one rename replaces both.
readonly ISSUED_FILE=tanist-server.pem TLS_MARK=' # tanist init' TLS_SETTINGS=(ssl ssl_cert_file ssl_key_file)

# ---- On this machine ----

print_certificates_of() { sed -n 's/\r$//; /^-----BEGIN CERTIFICATE/,/^-----END CERTIFICATE/p' "$1"; }

# Reads nodes-ca, and adds the authorities that the operator has named.
read_nodes_authority() {
    local named
    read_authority nodes
    [[ ${given[NAMED_CA]} ]] || return 0
    named=$(print_certificates_of "${given[NAMED_CA]}")
    [[ $named ]] || fail "$REFUSED" "${given[NAMED_CA]} has no certificate in PEM. Name that of the authority which has signed the servers' certificates"
    given[NODES_CA]+=${given[NODES_CA]:+$'\n'}$named
}

# Sets ROOTS, the authorities by which tanist verifies the servers. Those of the system leave it unset.
read_roots() {
    case ${given[ROOTS_FILE]} in
    '') given[ROOTS]=${given[NODES_CA]} ;;
    system) ;;
    *) read_as_owner ROOTS "${given[ROOTS_FILE]}" ;;
    esac
}

make_nodes_authority() {
    make_authority nodes
    read_nodes_authority
    add_authorities "${given[DIR]}/nodes-ca.crt" nodes
}

# Sets SERVER_PEM, a new key and certificate for the host's server.
make_node_certificate() {
    local key names signer signer_key
    find_signer nodes || fail "$REFUSED" "this machine lacks the key of ${given[DIR]}/nodes-ca.crt. Run tanist init again"
    read -r -a names <<<"${given[NODE_HOST]} ${given[HOST]} ${given[ADDRESS]} localhost 127.0.0.1"
    new_key
    key=$REPLY
    sign "$key" "$signer" O=PostgreSQL "$SERVER_DAYS" server "${names[@]}"
    given[SERVER_PEM]=$REPLY$'\n'$key
}

# ---- The authority on a host ----

# The commands for hosts run where a tanist does, so only those hosts need the key.
lacks_nodes_key() { [[ ${given[RUNS_TANIST]} && ${given[NODES_CA_KEY]} && ! -e ${given[DIR]}/nodes-ca.key ]]; }

share_nodes_authority() {
    add_authorities "${given[DIR]}/nodes-ca.crt" nodes
    if lacks_nodes_key; then put_file "${given[DIR]}/nodes-ca.key" root 600 "${given[NODES_CA_KEY]}"; fi
}

is_used_by_replica() {
    local process
    for process in /proc/[0-9]*; do
        if [[ -f $process/cwd/standby.signal && $(<"$process/cwd/postgresql.auto.conf") == *"$1"* ]] 2>/dev/null; then return 0; fi
    done
    return 1
}

# The certificates stay while the host's tanist or a replica that goes on verifies by them.
remove_nodes_authority() {
    local file=${given[DIR]}/nodes-ca.crt
    [[ -e $file ]] && ! grep -qsF nodes-ca.crt "${given[CONF_FILE]}" || return 0
    is_used_by_replica "$file" || rm "$file"
}

# ---- The server's certificate, as postgres ----

# name_in CERTIFICATE issuer|subject
name_in() { openssl x509 -in "$1" -noout "-$2" 2>/dev/null | cut -d = -f 2-; }

is_debians() { [[ $1 == *snakeoil* && $(name_in "$1" issuer) == "$(name_in "$1" subject)" ]]; }
is_issued() { [[ $1 == */"$ISSUED_FILE" && $(name_in "$1" issuer) == *'tanist nodes authority'* ]]; }

# has_chain CERTIFICATE OPTION...
has_chain() {
    local trust=()
    [[ ! ${given[ROOTS]+set} ]] || trust=(-trusted /dev/fd/3)
    openssl verify -purpose sslserver "${trust[@]}" -untrusted "$1" "${@:2}" "$1" 3<<<"${given[ROOTS]-}" >/dev/null 2>&1
}

# libpq also accepts an address that the certificate has as a name.
verifies() {
    if [[ ${given[ANY_NAME]} ]]; then
        has_chain "$1"
    else
        has_chain "$1" -verify_hostname "${given[NODE_HOST]}" ||
            { [[ ${given[NODE_HOST]} =~ ^[0-9.]+$|: ]] && has_chain "$1" -verify_ip "${given[NODE_HOST]}"; }
    fi
}

# Sets `certificate`, unless the server has none or only Debian's. A host that gets a copy takes the primary's settings where it has those
# files.
find_own_certificate() {
    local key
    if [[ $data ]] && find_certificate && ! is_debians "$certificate"; then return 0; fi
    certificate=${given[PRIMARY_CERT]}
    [[ $certificate == /* && -r $certificate && -r ${given[PRIMARY_KEY]} ]] && ! is_debians "$certificate"
}

# Sets `tls`, as proxy/setup/core/init_host.h describes it.
judge_certificate() {
    local certificate
    if ! find_own_certificate; then
        tls=none
    elif is_issued "$certificate"; then
        if verifies "$certificate"; then tls=issued; else tls=outdated; fi
    else
        if verifies "$certificate"; then tls=signed; else tls=foreign; fi
    fi
}

# Prints postgresql.conf with the settings in $1. Each line keeps the former one behind its mark.
with_tls_settings() {
    SETTINGS=$1 MARK=$TLS_MARK awk '
        function print_missing(  i) { for (i = 1; i <= count; i++) if (!(names[i] in set)) print new[names[i]] ENVIRON["MARK"]; count = 0 }
        BEGIN { count = split(ENVIRON["SETTINGS"], lines, "\n"); for (i = 1; i <= count; i++) { names[i] = lines[i]; sub(/ .*/, "", names[i]); new[names[i]] = lines[i] } }
        { name = tolower($1); sub(/=.*/, "", name) }
        NR == FNR { if (name in new) set[name]; next }
        name ~ /^include/ { print_missing() }
        name in new && index($0, new[name]) != 1 { print new[name] ENVIRON["MARK"] ", before: " $0; next }
        { print }
        END { print_missing() }' "$config" "$config"
}

# Unlike edit_file, this leaves no postgresql.conf.before-tanist, which marks a cluster that was made for a copy.
replace_config() {
    local file
    file=$(realpath "$config")
    cp -p "$file" "$file.tmp" && write_file "$file" <<<"$1" || fail_to_write "$file" "$file.tmp"
}

# The settings go into postgresql.conf, because a copy of the data directory may start on a host that lacks the file. Only where another
# file overrides that one, ALTER SYSTEM has to do it.
use_issued_certificate() {
    local name before after settings
    local -A wanted=([ssl]=on [ssl_cert_file]=$1 [ssl_key_file]=$1)
    settings=$(printf "ssl = on\nssl_cert_file = '%s'\nssl_key_file = '%s'" "${1//\'/\'\'}" "${1//\'/\'\'}")
    if can_edit "$config"; then
        before=$(<"$config")
        after=$(with_tls_settings "$settings")
        [[ $after == "$before" ]] || replace_config "$after"
        (setting ssl >/dev/null) || { replace_config "$before" && fail "$REFUSED" "the server on ${given[HOST]} would not start with TLS. Check $config"; }
    fi
    for name in "${TLS_SETTINGS[@]}"; do
        [[ $(setting "$name") != "${wanted[$name]}" ]] || continue
        runs || fail "$REFUSED" "$name on ${given[HOST]} cannot be changed in $config. Remove it from the files that override that one"
        own_sql "ALTER SYSTEM SET $name = '${wanted[$name]//\'/\'\'}'"
    done
}

install_certificate() {
    local tls file
    need_server
    given[PRIMARY_CERT]=''
    judge_certificate
    [[ $tls =~ ^(none|issued|outdated)$ ]] || fail "$REFUSED" "the server on ${given[HOST]} has a certificate that clients may verify, so it stays"
    file=${config%/*}/$ISSUED_FILE
    can_edit "$file" || fail "$REFUSED" "$(id -un) may not write $file on ${given[HOST]}. Make it the owner of that folder"
    # The next look would take settings that were not loaded for finished work.
    trap '' HUP INT TERM
    write_file "$file" <<<"${given[SERVER_PEM]}"
    use_issued_certificate "$file"
    if runs; then kill -HUP "$pid"; fi
}

# A server that has left keeps no key that the cluster trusts. One that goes on keeps its certificate, because its clients may need TLS.
withdraw_certificate() {
    local text
    [[ $data && -f ${config%/*}/$ISSUED_FILE ]] && ! runs || return 0
    text=$(sed "/^ssl.*$TLS_MARK\$/d; s/^ssl.*$TLS_MARK, before: //" "$config")
    ! can_edit "$config" || replace_config "$text"
    [[ $(setting ssl_key_file) == */"$ISSUED_FILE" ]] || rm "${config%/*}/$ISSUED_FILE"
}

# ---- The stream of a replica, as postgres ----

# Sets `mine`, the replica's primary_conninfo. Another file of authorities would lack that of the certificates which init issues.
streams_unverified() {
    [[ $data ]] && runs && ! starts_as_primary && mine=$(setting primary_conninfo) && [[ $mine ]] || return 1
    parse_conninfo "$mine"
    [[ ${option[sslmode]-} != verify-* || ${option[sslrootcert]-} != "${given[DIR]}/nodes-ca.crt" ]]
}

# A later keyword overrides an earlier one. The statement does nothing if a failover has changed the setting meanwhile.
verify_stream() {
    local mine new why file=${given[DIR]}/nodes-ca.crt
    need_server
    streams_unverified || return 0
    given+=([NEW_HOST]=${option[host]:-${given[TEXT]% *}} [NEW_PORT]=${option[port]:-${given[TEXT]#* }})
    option=([sslmode]=verify-full [sslrootcert]=$file)
    format_conninfo
    new="$mine $REPLY"
    if [[ $mine =~ ^postgres(ql)?://[^?]*(\?)? ]]; then
        if [[ ${BASH_REMATCH[2]} ]]; then new=$mine\&; else new=$mine\?; fi
        new+="sslmode=verify-full&sslrootcert=${file// /%20}"
    fi
    if ! why=$(query IDENTIFY_SYSTEM "$new" replication 2>&1); then
        say warning "the stream from ${given[NEW_HOST]} stays as it is, because the replica cannot log in with sslmode=verify-full and $file: $why"
        return
    fi
    own_sql "SELECT format('ALTER SYSTEM SET primary_conninfo = %L', '${new//\'/\'\'}')
        WHERE current_setting('primary_conninfo') = '${mine//\'/\'\'}' \\gexec
        SELECT pg_reload_conf()" >/dev/null
}

# ---- Facts ----

inspect_server() {
    local tls mine folder=${given[DIR]}
    find_server
    judge_certificate
    say tls "$tls"
    if streams_unverified; then
        say streams_unverified yes
        [[ ${option[sslmode]-} != verify-* && ! ${option[sslrootcert]-} ]] || say has_own_roots yes
    fi
    while [[ ! -e $folder ]]; do folder=$(dirname "$folder"); done
    [[ -x $folder ]] || say hides_folder yes
    if is_authorized && ! has_key_line; then say key_outdated yes; fi
}

inspect_host() {
    if has_authorities "${given[DIR]}/nodes-ca.crt" nodes && ! lacks_nodes_key; then say knows_nodes_authority yes; fi
    if has_postgres; then as_postgres inspect_server; fi
    inspect_address
    list_missing_files
}
