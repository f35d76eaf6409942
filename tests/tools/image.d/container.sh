# shellcheck shell=bash disable=SC2154 # self and cache are those of tests/tools/image
# Runs a container. All its mounts are in its own namespace, so nothing is left when it ends.

# The capabilities that Docker leaves to a container by default.
default_capabilities=+chown,+dac_override,+fowner,+fsetid,+kill,+setgid,+setuid,+setpcap,+net_bind_service,+net_raw,+sys_chroot,+mknod,+audit_write,+setfcap

# config_values IMAGE INSTRUCTION: prints the arguments of each such instruction. config_value prints those of the last one.
config_values() { sed -n "s/^$2 //p" "$1/config"; }
config_value() { config_values "$@" | tail -1; }

# config_words IMAGE INSTRUCTION: prints the words of its JSON array, one a line.
config_words() { config_value "$@" | perl -MJSON::PP -nle 'print for @{ decode_json($_) }'; }

# mount_root IMAGE [LAYER]: mounts the image at `root`. Changes go to the layer, or else to memory.
mount_root() {
    local changes=${2:-$cache/mnt}
    mount -t tmpfs -o mode=755 tmpfs "$cache/mnt"
    mkdir -p "$root" "$changes/diff" "$changes/work"
    mount -t overlay -o "lowerdir=$(<"$1/lower"),upperdir=$changes/diff,workdir=$changes/work" overlay "$root"
}

# Prints where a path of the container is on this machine. A link such as /var/run must not lead out of the root.
resolve() { echo "$root$(chroot "$root" realpath -m "$1")"; }

# Makes a folder in the container, and prints where it is on this machine.
make_folder() {
    local folder
    folder=$(resolve "$1")
    mkdir -p "$folder"
    echo "$folder"
}

# bind SOURCE TARGET [ro]
bind() {
    local target
    [ -e "$1" ] || fail 1 "$1 does not exist, and cannot be mounted"
    target=$(resolve "$2")
    if [ -d "$1" ]; then
        mkdir -p "$target"
    elif [ ! -e "$target" ]; then
        install -D /dev/null "$target"
    fi
    mount --bind ${3:+-o "$3"} "$1" "$target"
}

# bind_volume SOURCE TARGET [ro]
bind_volume() {
    local content
    content=$(resolve "$2")
    if [[ -d $content && -z $(ls -A "$1") ]]; then cp -a "$content/." "$1"; fi
    bind "$@"
}

mount_system() {
    local name
    mount -t proc proc "$root/proc"
    mount -t sysfs -o ro sysfs "$root/sys"
    mount -t tmpfs -o mode=755 tmpfs "$root/dev"
    for name in null zero full random urandom tty; do cp -a "/dev/$name" "$root/dev/"; done
    ln -s /proc/self/fd "$root/dev/fd"
    ln -s fd/0 "$root/dev/stdin"
    ln -s fd/1 "$root/dev/stdout"
    ln -s fd/2 "$root/dev/stderr"
    mkdir "$root/dev/shm" "$root/dev/pts"
    mount -t tmpfs -o size=64m tmpfs "$root/dev/shm"
    mount -t devpts -o newinstance,ptmxmode=666 devpts "$root/dev/pts"
    ln -s pts/ptmx "$root/dev/ptmx"
    printf '127.0.0.1 localhost\n' >"$cache/mnt/hosts"
    : >"$cache/mnt/resolv.conf"
    bind "$cache/mnt/hosts" /etc/hosts
    bind "$cache/mnt/resolv.conf" /etc/resolv.conf
}

# Mounts what the options name, outer targets first. A VOLUME of the image that they do not name is empty, and in memory.
mount_volumes() {
    local entry kind source target mode
    for target in $(config_values "$image" VOLUME); do
        [[ " ${mounts[*]}" == *" $target:"* ]] || mounts+=("$target:bind_volume:$(mktemp -d -p "$cache/mnt"):")
    done
    if [[ ${TANIST_IMAGE_BINARY-} && -z $layer && -e $root/usr/bin/tanist ]]; then mounts+=("/usr/bin/tanist:bind:$TANIST_IMAGE_BINARY:ro"); fi
    [ ${#mounts[@]} -gt 0 ] || return 0
    mapfile -t mounts < <(printf '%s\n' "${mounts[@]}" | LC_ALL=C sort -s -t : -k 1,1)
    for entry in "${mounts[@]}"; do
        IFS=: read -r target kind source mode <<<"$entry"
        if [ "$kind" = tmpfs ]; then
            mount -t tmpfs -o noexec,nosuid,nodev tmpfs "$(make_folder "$target")"
        else
            "$kind" "$source" "$target" "$mode"
        fi
    done
}

# Sets `launcher`: the words before a command that give it the container's user, rights, folder and environment.
make_launcher() {
    local name=${user%%:*} uid gid home group_option=--clear-groups variables
    IFS=: read -r _ _ uid gid _ home _ <<<"$(chroot "$root" getent passwd "$name" || echo "::$name:0::/:")"
    if [[ $user == *:* ]]; then
        gid=${user#*:}
    elif chroot "$root" getent passwd "$name" >/dev/null; then
        groups=$(chroot "$root" id -G "$name" | tr ' ' ,)${groups:+,$groups}
    fi
    [ -z "$groups" ] || group_option=--groups=$groups
    mapfile -t variables < <(config_values "$image" ENV)
    launcher=(/usr/bin/setpriv "--reuid=$uid" "--regid=$gid" "$group_option" --inh-caps=-all "--bounding-set=-all${capabilities:+,$capabilities}"
        --pdeathsig=KILL ${no_new_privileges:+--no-new-privs} /usr/bin/env --ignore-environment --default-signal "--chdir=$workdir"
        PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "HOME=$home" "HOSTNAME=$hostname" "${variables[@]}" "${environment[@]}")
}

# Fills the variables of init_container.
read_options() {
    local source target mode
    while [ $# -gt 0 ]; do
        case $1 in
        --read-only) read_only=yes ;;
        --cap-drop-all) capabilities='' ;;
        --no-new-privileges) no_new_privileges=yes ;;
        --user | --groups | --hostname | --pidfile | --netns | --layer) printf -v "${1#--}" %s "$2" && shift ;;
        --env) environment+=("$2") && shift ;;
        --entrypoint) entrypoint=("$2") arguments=() && shift ;;
        --tmpfs) mounts+=("$2:tmpfs::") && shift ;;
        --mount | --volume)
            IFS=: read -r source target mode <<<"$2"
            [ "$1" = --mount ] && mounts+=("$target:bind:$source:$mode") || mounts+=("$target:bind_volume:$source:$mode")
            shift
            ;;
        --)
            [ $# = 1 ] || arguments=("${@:2}")
            return
            ;;
        *) fail 1 "unknown option $1" ;;
        esac
        shift
    done
}

# init_container IMAGE OPTION...: this shell is process 1 of the new namespaces, and becomes the container's program.
init_container() {
    local image=$1 root=$cache/mnt/root capabilities=$default_capabilities hostname=container user workdir pid
    local read_only='' no_new_privileges='' groups='' pidfile='' netns='' layer='' mounts=() environment=() entrypoint arguments launcher
    [ $$ = 1 ] || fail 1 "init is a part of run"
    # The proc file system is still that of the caller.
    read -r pid _ </proc/self/stat
    user=$(config_value "$image" USER)
    workdir=$(config_value "$image" WORKDIR)
    : "${user:=0}" "${workdir:=/}"
    mapfile -t entrypoint < <(config_words "$image" ENTRYPOINT)
    mapfile -t arguments < <(config_words "$image" CMD)
    read_options "${@:2}"
    [[ $netns$layer ]] || ip link set lo up
    echo "$hostname" >/proc/sys/kernel/hostname
    mount_root "$image" "$layer"
    make_folder "$workdir" >/dev/null
    mount_system
    mount_volumes
    make_launcher
    printf '%s\0' "${launcher[@]}" >"$root/dev/.launcher"
    [ -z "$read_only" ] || mount -o remount,bind,ro "$root"
    if [ "$pidfile" ]; then
        echo "$pid" >"$pidfile.new"
        mv "$pidfile.new" "$pidfile"
    fi
    cd "$root" || exit 1
    pivot_root . .
    /bin/umount --lazy --no-mtab .
    exec "${launcher[@]}" "${entrypoint[@]}" "${arguments[@]}"
}

# --layer is the option of a RUN step: it keeps the changes, and the network of this machine.
run_container() {
    local network=(unshare --net) word previous=''
    [ -f "${1-}/lower" ] || fail 1 "${1-} is no image: 'image build' prints one"
    for word in "$@"; do
        case $previous in
        --) break ;;
        --netns) network=(nsenter "--net=/run/netns/$word") ;;
        --layer) network=() ;;
        esac
        previous=$word
    done
    exec "${network[@]}" setpriv --pdeathsig KILL unshare --mount --pid --ipc --uts --kill-child "$self" init "$@"
}

exec_in_container() {
    local launcher
    [ -f "/proc/${1-}/root/dev/.launcher" ] || fail 1 "${1-} is not process 1 of a container that has started"
    mapfile -d '' launcher <"/proc/$1/root/dev/.launcher"
    exec nsenter --target "$1" --mount --pid --ipc --uts --net --root --wd "${launcher[@]}" "${@:2}"
}
