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

# put_file FILE OWNER[:GROUP] MODE TEXT: all of it or nothing, durably.
put_file() {
    local new='' owner=$2
    [[ $owner == *:* ]] || owner+=:
    make_folder "${1%/*}" && new=$(mktemp "${1%/*}/.tanist.XXXXXX") && printf '%s\n' "$4" >"$new" && chmod "$3" "$new" &&
        { ((EUID != 0)) || chown -h "$owner" "$new"; } && sync "$new" && mv -fT "$new" "$1" && sync "${1%/*}" || fail_to_write "$1" "$new"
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
