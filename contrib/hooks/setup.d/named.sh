# The files that tanist.conf names, for a host that joins. Each line of FILES has a kind and a path:
#
#   public    authorities and their lists of revoked certificates, which the server's owner reads too
#   shared    a file that is the same for all members, or a folder of such files
#   own       a private key or its certificate, which the host must have of its own
#   demanded  a program, or anything else that init does not copy
# shellcheck shell=bash

# ---- On this machine ----

# Drops the files that tanist lacks here too, and corrects the kind of those that belong to one host.
judge_named_files() {
    local kind path list=''
    while read -r kind path; do
        [[ -e $path ]] || continue
        if [[ $kind =~ ^(public|shared)$ && -f $path ]]; then
            read_as_owner FILE "$path"
            [[ ! ${given[FILE],,} =~ (^|$'\n')[[:space:]]*\[coordination\] ]] || kind=demanded
            [[ ${given[FILE]} != *'PRIVATE KEY-----'* ]] || kind=own
        fi
        list+="$kind $path"$'\n'
    done <<<"${given[FILES]}"
    given+=([FILE]='' [FILES]=$list)
}

# Reads the files whose paths are in TEXT. A file that all may read here stays so.
read_named_files() {
    local kind path
    judge_named_files
    while read -r kind path; do
        [[ $kind =~ ^(public|shared)$ && $'\n'${given[TEXT]}$'\n' == *$'\n'"$path"$'\n'* ]] || continue
        if [[ -d $path ]]; then
            given[folder$path]=''
        elif [[ $kind == public || $(find -L "$path" -perm -o=r) ]]; then
            read_as_owner "public$path" "$path"
        else
            read_as_owner "private$path" "$path"
        fi
    done <<<"${given[FILES]}"
}

# ---- On a host ----

# expect_readable_for USER PATH
expect_readable_for() {
    ((EUID != 0)) || has_user "$1" || return 0
    run_as "$1" test -r "$2" || say problem "$1 cannot read $2 on ${given[HOST]}, which ${given[CONF_FILE]##*/} names. Correct its owner or its mode"
}

list_missing_files() {
    local kind path
    while read -r kind path; do
        if [[ ! $path ]]; then
            continue
        elif [[ -e $path ]]; then
            [[ $kind == demanded || ! ${given[RUNS_TANIST]} ]] || expect_readable_for "${given[OWNER]}" "$path"
        elif [[ $kind == own ]]; then
            say problem "${given[HOST]} lacks $path, which ${given[CONF_FILE]##*/} names. A private key is never copied: give the host its own key and certificate, readable for ${given[OWNER]}"
        elif [[ $kind == demanded ]]; then
            say problem "${given[HOST]} lacks $path, which ${given[CONF_FILE]##*/} names. Install it there"
        else
            say text "$path"
        fi
    done <<<"${given[FILES]}"
}

# No file is replaced.
install_named_files() {
    local name
    for name in "${!given[@]}"; do
        [[ $name == */* && ! -e /${name#*/} ]] || continue
        case $name in
        folder/*) make_folder "/${name#*/}" ;;
        public/*) put_file "/${name#*/}" root 644 "${given[$name]}" ;;
        private/*) put_file "/${name#*/}" "${given[OWNER]}" 600 "${given[$name]}" ;;
        esac
    done
}
