# Keys and certificates. None that exists is replaced. A key is written before its certificate, so that a second call can complete the pair.
# shellcheck shell=bash

# No one reports the end of etcd's own certificates, so they do not end before their authority.
readonly SERVER_DAYS=3650 ETCD_DAYS=36500

# ---- ssh ----

# systemd makes the home of tanist only when the service first starts.
make_home() {
    local folder
    folder=$(ssh_folder "${given[OWNER]}")
    [[ -d ${folder%/*}/ ]] || install -d -o "${given[OWNER]}" -g "$(id -g "${given[OWNER]}")" "${folder%/*}"
}

# Sets `folder`, the caller's own.
make_ssh_folder() {
    folder=$(ssh_folder "$EUID")
    mkdir -p "$folder"
}

make_ssh_key() {
    local public
    has_program ssh-keygen || fail "$REFUSED" "ssh-keygen is missing. Install openssh-client"
    make_ssh_folder
    [[ -e $folder/id_ed25519 ]] || ssh-keygen -q -t ed25519 -N '' -C tanist -f "$folder/id_ed25519"
    public=$(ssh-keygen -y -P '' -f "$folder/id_ed25519") || fail "$REFUSED" "$folder/id_ed25519 is damaged or has a passphrase. Move it away"
    [[ -s $folder/id_ed25519.pub ]] || write_file "$folder/id_ed25519.pub" <<<"$public"
    sync "$folder"/id_ed25519{,.pub} "$folder"
}

# A host that was installed anew loses its old keys.
add_known_hosts() {
    local text
    make_ssh_folder
    touch "$folder/known_hosts"
    text=$(awk 'NR == FNR { if (!/^[@#]/) named[$1]; line[$0] } NF && (NR == FNR || !($1 in named || $0 in line))' - "$folder/known_hosts" <<<"${given[KNOWN_HOSTS]}")
    write_file "$folder/known_hosts" <<<"$text"
}

# ---- TLS ----

new_key() {
    has_program openssl || fail "$REFUSED" "openssl is missing. Install it"
    REPLY=$("${given[PROGRAM]}" --pem)
}

# sign KEY SIGNER SUBJECT DAYS USES [HOST...]: the certificate for the text KEY, as cli_pem makes it. SIGNER is what find_signer has
# found, or empty. Sockets are no names.
sign() {
    local name list='' authority=''
    for name in "${@:6}"; do
        [[ ! $name || $name == */* || $list, == *",$name,"* ]] || list+=,$name
    done
    [[ ! $2 ]] || authority=$(cat "$signer_key")
    REPLY=$(printf '%s\0' "$1" "$authority" "$2" | "${given[PROGRAM]}" --pem "$3" "$4" "$5" "${list#,}")
}

# make_pair PATH OWNER SIGNER SUBJECT DAYS USES [HOST...]: makes PATH.key and PATH.crt.
make_pair() {
    if [[ ! -e $1.key ]]; then
        [[ ! -e $1.crt ]] || fail "$REFUSED" "$1.crt lacks its key. Bring $1.key from the machine that has it"
        new_key
        put_file "$1.key" "$2" 600 "$REPLY"
    fi
    [[ ! -e $1.crt ]] || return 0
    sign "$(<"$1.key")" "${@:3}"
    put_file "$1.crt" "$2" 644 "$REPLY"
}

make_server_certificate() {
    local names
    read -r -a names <<<"$HOSTNAME localhost 127.0.0.1 ${given[HOSTS]} ${given[ADDRESSES]} ${given[VIRTUAL]} $(hostname -I 2>/dev/null)"
    make_pair "${given[DIR]}/server" "${given[OWNER]}" '' CN=tanist "$SERVER_DAYS" server "${names[@]}"
}

# Sets given[server.key] and given[server.crt] to a new pair for the host, in place of this machine's.
make_member_certificate() {
    local names
    read -r -a names <<<"${given[HOST]} ${given[ADDRESS]} localhost 127.0.0.1 ${given[HOSTS]} ${given[ADDRESSES]} ${given[VIRTUAL]}"
    new_key
    given+=([server.key]=$REPLY [.copied.crt]='')
    sign "$REPLY" '' CN=tanist "$SERVER_DAYS" server "${names[@]}"
    given[server.crt]=$REPLY
}

# .copied.crt tells an undo that the original is elsewhere.
copy_server_certificate() {
    local dir=${given[DIR]} key
    collect on_host as_postgres print_certificate
    key=${fact[key_text]//|/$'\n'}
    [[ ! -e $dir/server.crt && (! -e $dir/server.key || $(<"$dir/server.key") == "$key") ]] ||
        fail "$REFUSED" "$dir has only one of server.crt and server.key. Bring the other, or move it away"
    put_file "$dir/server.key" "${given[OWNER]}" 600 "$key"
    put_file "$dir/.copied.crt" "${given[OWNER]}" 644 "${fact[certificate_text]//|/$'\n'}"
    put_file "$dir/server.crt" "${given[OWNER]}" 644 "${fact[certificate_text]//|/$'\n'}"
}
