# Calls of a function as another user, and files with an owner. Root leaves the folders of postgres and tanist to those users, because
# a link there could lead to any file.
# shellcheck shell=bash

# Runs the program on the standard input only if its end marker has arrived. A truncated program would do nothing, and succeed.
# shellcheck disable=SC2016 # the called shell expands it
readonly READ_PROGRAM='REPLY=$(cat) && [[ $REPLY == *"# end" ]] || exit 126; eval "$REPLY"'
declare -A fact=()
PATH+=:/usr/sbin:/sbin
umask 077
cd / || exit 1

# program_of FUNCTION [WORD...]: prints a program that calls it. Secrets travel in this text, never in a command line.
program_of() {
    printf '%s\n' "$library"
    declare -p library given
    echo expect_folder_of_root
    printf '%q ' "$@"
    echo '# end'
}

# run_as USER COMMAND...: a caller other than root stays who it is.
run_as() {
    if ((EUID == 0)) && [[ $1 != root ]]; then runuser -u "$1" -- "${@:2}"; else "${@:2}"; fi
}

# call_as USER FUNCTION [WORD...]
call_as() { run_as "$1" bash -c "$READ_PROGRAM" < <(program_of "${@:2}") || pass_on $?; }
as_postgres() { call_as postgres "$@"; }

# collect CALL...: sets `collected` to the output of call_as or on_host, and fills `fact` from it.
collect() {
    local line status=0
    collected=$("$@") || status=$?
    ((status == 0)) || { printf '%s\n' "$collected" && pass_on "$status"; }
    while IFS= read -r line; do
        [[ ! $line =~ ^tanist:\ ([a-z_]+)=(.*) ]] || fact[${BASH_REMATCH[1]}]=${BASH_REMATCH[2]}
    done <<<"$collected"
}

# words_of KIND: prints the rest of each line of TEXT that begins with that word.
words_of() { sed -n "s/^$1 //p" <<<"${given[TEXT]}"; }

has_user() { (id -u "$1" >/dev/null 2>&1); }
has_postgres() { [[ ${given[PORT]} ]] && { ((EUID != 0)) || has_user postgres; }; }
has_listener() { grep -qsE "$(printf ':%04X 0+:0000 0A ' "$((10#$1))")" /proc/net/tcp{,6}; }
has_systemd() { [[ -d /run/systemd/system ]]; }
ssh_folder() { echo "$(getent passwd "$1" | cut -d : -f 6)/.ssh"; }
make_folder() { (umask 022 && mkdir -p "$1"); }

# enter_folder FOLDER [LINKS]: makes it, and changes to it. Root goes name by name, and follows only its own links in its own folders.
enter_folder() {
    local name names before target
    ((UID == 0)) || { make_folder "$1" && cd "$1"; return; }
    [[ $1 != /* ]] || cd / || return
    IFS=/ read -r -a names <<<"$1"
    for name in "${names[@]}"; do
        [[ $name && $name != . ]] || continue
        before=${PWD%/}
        if [[ -L $name ]]; then
            target=$(find . -maxdepth 0 -user 0 ! -perm /022 -exec find "./$name" -maxdepth 0 -user 0 -printf %l \;) || return
            [[ $target && ${2:-0} -lt 40 ]] || { echo "root does not follow the link $before/$name, which another user can have made" >&2 && return 1; }
            enter_folder "$target" $((${2:-0} + 1)) || return
        else
            { [[ -d $name ]] || make_folder "./$name"; } && cd -P "./$name" && [[ $name == .. || $(pwd -P) == "$before/$name" ]] || return
        fi
    done
}

# put_file FILE OWNER[:GROUP] MODE TEXT: all of it or nothing, durably. The new file is changed through its descriptor, because the
# folder's owner could put a link in its place.
put_file() {
    local new='' owner=$2
    [[ $owner == *:* ]] || owner+=:
    new=$(mktemp -u .tanist.XXXXXXXXXXXX) && (
        set -C
        enter_folder "${1%/*}/" && { printf '%s\n' "$4" >&3 && chmod "$3" /dev/fd/3 && { ((EUID != 0)) || chown "$owner" /dev/fd/3; } &&
            sync /dev/fd/3; } 3>"$new" && mv -fT "$new" "./${1##*/}" && sync .
    ) || fail_to_write "$1" "${new:+${1%/*}/$new}"
}

# Root reads and replaces the files beside the service's configuration, so that user must not be able to put a link there.
expect_folder_of_root() {
    local path folders=() open
    [[ $UID == 0 && ${given[OWNER]} == tanist ]] || return 0
    for path in "${given[CONF_FILE]}" "$(realpath -m "${given[CONF_FILE]}")"; do
        while path=${path%/*} && [[ $path ]]; do [[ ! -d $path ]] || folders+=("$path/"); done
    done
    open=$(guarded 0 find / "${folders[@]}" -maxdepth 0 \( ! -user 0 -o -perm /022 ! -perm -1000 \) -print -quit)
    [[ ! $open ]] || fail "$REFUSED" "others than root may change $open${given[HOST]:+ on ${given[HOST]}}. Run: chown root $open && chmod go-w $open"
    [[ ! -d ${given[DIR]} ]] || open=$(guarded 0 find "${given[DIR]}/" -type l ! -user 0 -print -quit)
    [[ ! $open ]] || fail "$REFUSED" "root does not follow the link $open${given[HOST]:+ on ${given[HOST]}}, which another user has made. Check it, and make it again as root"
}

# add_lines FILE TEXT: appends the lines that the file lacks.
add_lines() {
    local line
    [[ -e $1 ]] || : >"$1"
    while IFS= read -r line; do
        if [[ ! $line || $'\n'$(<"$1")$'\n' == *$'\n'"$line"$'\n'* ]]; then continue; fi
        [[ ! $(guarded 0 tail -c 1 "$1") ]] || line=$'\n'$line
        printf '%s\n' "$line" >>"$1"
    done <<<"$2"
    sync "$1" "${1%/*}"
}
