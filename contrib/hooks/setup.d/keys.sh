# Keys and certificates. None that exists is replaced. A key is written before its certificate, so that a second call can complete the pair.
# shellcheck shell=bash

# Nothing renews the certificates of etcd, and there would be no failover after their end.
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

add_known_hosts() {
    make_ssh_folder
    add_lines "$folder/known_hosts" "${given[KNOWN_HOSTS]}"
}

is_authorized() {
    local key
    read -r _ key _ <<<"${given[KEY]-}"
    [[ $key ]] && grep -sv '^#' "$(ssh_folder "$EUID")/authorized_keys" | grep -F -- "$key" >/dev/null
}

authorize_key() {
    make_ssh_folder
    is_authorized || add_lines "$folder/authorized_keys" "restrict ${given[KEY]%%$'\n'*}"
}

# ---- TLS ----

new_key() {
    has_program openssl || fail "$REFUSED" "openssl is missing. Install it"
    REPLY=$(openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256)
}

# alternative_names HOST...: prints that extension.
alternative_names() {
    local name list=''
    for name in "$@"; do
        [[ $name != */* ]] || continue
        if [[ $name =~ ^[0-9.]+$|: ]]; then name=IP:$name; else name=DNS:$name; fi
        [[ $list, == *",$name,"* ]] || list+=,$name
    done
    echo "subjectAltName=${list#,}"
}

# sign KEY SIGNER SUBJECT DAYS EXTENSION...: the certificate for the text KEY. SIGNER is the path of a pair without its ending, or empty.
sign() {
    local signer=(-signkey /dev/fd/3)
    [[ ! $2 ]] || signer=(-CA "$2.crt" -CAkey "$2.key")
    REPLY=$(openssl req -new -key <(echo "$1") -subj "$3" |
        openssl x509 -req "${signer[@]}" -days "$4" -set_serial "0x$(openssl rand -hex 16)" -extfile <(printf '%s\n' "${@:5}") 3< <(echo "$1"))
}

# make_pair PATH OWNER SIGNER SUBJECT DAYS EXTENSION...: makes PATH.key and PATH.crt.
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
    read -r -a names <<<"$HOSTNAME localhost 127.0.0.1 ${given[HOSTS]} ${given[ADDRESSES]} $(hostname -I 2>/dev/null)"
    make_pair "${given[DIR]}/server" "${given[OWNER]}" '' /CN=tanist "$SERVER_DAYS" "$(alternative_names "${names[@]}")"
}

# The authority and the pair of tanist stay on this machine; the member's pair goes into `given`. The HTTP gateway of etcd logs in with the
# member's certificate, and refuses a common name once etcd has users.
make_etcd_certificates() {
    local ca=${given[DIR]}/etcd-ca
    make_pair "$ca" root '' '/CN=tanist etcd authority' "$ETCD_DAYS" basicConstraints=critical,CA:TRUE keyUsage=critical,keyCertSign
    make_pair "${given[DIR]}/etcd-client" "${given[OWNER]}" "$ca" /O=tanist "$ETCD_DAYS" extendedKeyUsage=clientAuth
    new_key
    given[ETCD_KEY]=$REPLY
    sign "$REPLY" "$ca" /O=etcd "$ETCD_DAYS" extendedKeyUsage=serverAuth,clientAuth \
        "$(alternative_names "${given[ADDRESS]}" "${given[HOST]}" localhost 127.0.0.1)"
    given[ETCD_CERTIFICATE]=$REPLY given[ETCD_CA]=$(<"$ca.crt")
}
