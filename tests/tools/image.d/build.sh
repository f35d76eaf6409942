# shellcheck shell=bash disable=SC2034,SC2154 # the parts of tests/tools/image share their variables
# Carries out a Dockerfile. Each step makes a layer: a folder in the cache, named by the hash of the step and of all its inputs.
#
#   diff     the files that the step has changed, in the format of overlayfs
#   lower    the diff folders of the whole image, newest first
#   config   the instructions so far that change no file, one a line
#
# A link latest-HASH leads to the layer that was last built by the same steps. Its hash leaves out the files of `COPY .`.

hash_of() { sha256sum | cut -c1-12; }

# context PATH [OPTION...]: prints a tar archive of that part of the tree, without what .dockerignore names.
context() {
    if [ "$1" = . ]; then
        tar -C "$top" -c --sort=name "${@:2}" --anchored --no-wildcards-match-slash --exclude-from=<(sed 's|^|./|' "$top/.dockerignore") .
    else
        tar -C "$top/$(dirname "$1")" -c "${@:2}" "$(basename "$1")"
    fi
}

# FROM: the packages of Debian's slim image, and its rules for dpkg. The mirror is that of this machine, if it has the same release.
make_base() {
    local layer=$1 sources
    command -v mmdebstrap >/dev/null || fail 2 "mmdebstrap is missing: 'make deps' installs it"
    sources=$(grep -slE '^(deb .*debian.* |Suites: *)bookworm' /etc/apt/sources.list /etc/apt/sources.list.d/debian.sources | head -1) || true
    unshare --mount mmdebstrap --variant=minbase --dpkgopt=force-unsafe-io --dpkgopt='path-exclude=/usr/share/doc/*' \
        --dpkgopt='path-exclude=/usr/share/info/*' --dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt='path-exclude=/usr/share/man/*' \
        bookworm "$layer/diff" ${sources:+"$sources"} || fail 2 "no clean Debian could be made: is a mirror in reach?"
    printf '#!/bin/sh\nexit 101\n' >"$layer/diff/usr/sbin/policy-rc.d"
    chmod 755 "$layer/diff/usr/sbin/policy-rc.d"
    : >"$layer/config"
}

# RUN: the command has the network of this machine.
run_in_layer() {
    "$self" run "$parent" --layer "$1" --mount /etc/resolv.conf:/etc/resolv.conf:ro --mount /etc/hosts:/etc/hosts:ro \
        --env "http_proxy=${http_proxy-}" --entrypoint /bin/sh -- -c "$2" </dev/null
}

# copy_into_layer PARENT LAYER STAGE SOURCE TARGET: COPY, in a mount namespace of its own. STAGE is empty for a file of the tree.
copy_into_layer() {
    local parent=$1 layer=$2 stage=$3 source=$4 target=$5 root=$cache/mnt/root from=$cache/mnt/from file
    mount_root "$parent" "$layer"
    [[ $target == /* ]] || target=$(config_value "$parent" WORKDIR)/$target
    if [ "$source" = . ]; then
        context . | tar -x --no-same-owner -C "$(make_folder "$target")"
        return
    fi
    if [ "$stage" ]; then
        mkdir "$from" "$from-empty"
        mount -t overlay -o "lowerdir=$(<"$stage/lower"):$from-empty" overlay "$from"
    else
        from=$top
    fi
    for file in "$from"/$source; do
        if [[ $target == */ ]]; then
            cp --preserve=mode "$file" "$(make_folder "$target")/"
        else
            cp --preserve=mode "$file" "$(make_folder "${target%/*}/")/${target##*/}"
        fi
    done
}

# add_layer STEP INPUT STABLE_INPUT COMMAND...: makes the layer of a step unless the cache has it, and leaves it in `parent`.
# COMMAND fills the folder `layer`. STABLE_INPUT is what remains of INPUT without the files of `COPY .`.
add_layer() {
    local step=$1 layer lock
    lineage=$(echo "$lineage $step $3" | hash_of)
    layer=$cache/$(echo "$parent $step $2" | hash_of)
    if [[ ${TANIST_IMAGE_BINARY-} && -f $cache/latest-$lineage/lower ]]; then layer=$(readlink "$cache/latest-$lineage"); fi
    exec {lock}>>"$layer.lock"
    flock "$lock"
    if [ ! -f "$layer/lower" ]; then
        rm -rf --one-file-system "$layer"
        mkdir -p "$layer/diff"
        [ -z "$parent" ] || cp "$parent/config" "$layer/"
        echo "image: $step" >&2
        fill_layer "${@:4}" {lock}>&-
        echo "$layer/diff${parent:+:$(<"$parent/lower")}" >"$layer/lower.new"
        mv "$layer/lower.new" "$layer/lower"
    fi
    exec {lock}>&-
    ln -sfn "$layer" "$cache/latest-$lineage"
    # A layer is never newer than those below it, so they outlast it in the cache.
    tr : '\n' <"$layer/lower" | sed 's|/diff$||' | xargs touch -c
    parent=$layer
}

# Runs the command with `layer` as its first argument. It is a background job, because bash ignores set -e to the left of ||.
fill_layer() {
    local status=0
    "$1" "$layer" "${@:2}" >"$layer/log" 2>&1 &
    wait $! || status=$?
    if [ "$status" != 0 ]; then
        tail -40 "$layer/log" >&2
        [ "$1" = make_base ] || status=1
        fail "$status" "this step has failed: $step"
    fi
}

copy_step() { unshare --mount "$self" copy "$parent" "$@"; }
config_step() { echo "$2" >>"$1/config"; }

add_copy() {
    local step=$1 words stage='' input stable
    read -ra words <<<"${step#COPY }"
    if [[ ${words[0]} == --from=* ]]; then
        stage=${stage_layers[${words[0]#*=}]} input=$stage stable=${stage_lineages[${words[0]#*=}]}
        words=("${words[@]:1}")
    else
        input=$(context "${words[0]}" --mtime=@0 --owner=0 --group=0 | hash_of)
        [ "${words[0]}" = . ] && stable='' || stable=$input
    fi
    [ ${#words[@]} = 2 ] || fail 1 "only COPY [--from=STAGE] SOURCE TARGET is supported: $step"
    add_layer "$step" "$input" "$stable" copy_step "$stage" "${words[@]}"
}

# begin_stage BASE: no registry is asked, so each base image needs a stand-in.
begin_stage() {
    parent='' lineage=''
    case $1 in
    debian:12-slim) add_layer "FROM $1" '' '' make_base ;;
    postgres:17) parent=$(build_image "$top/tests/examples/postgres.Dockerfile") lineage=$parent ;;
    *) fail 1 "FROM $1: this image has no stand-in" ;;
    esac
}

# Prints the instructions of a Dockerfile, one a line.
steps_of() { sed '/^\s*#/d; /^\s*$/d' "$1" | sed ':more; /\\$/ {N; s/\\\n//; b more}'; }

open_cache() {
    unshare --mount --pid --net --fork true 2>/dev/null || fail 2 "this machine allows no container"
    # The folder is root's alone, because its programs get no updates.
    [ -d "$cache" ] || mkdir -m 700 "$cache"
    [[ -O $cache && ! -L $cache ]] || fail 1 "$cache must be a folder of root"
    find "$cache" -mindepth 1 -maxdepth 1 -mtime +1 ! -name mnt -exec rm -rf --one-file-system {} +
    mkdir -p "$cache/mnt"
}

build_image() {
    local steps step base stage='' parent='' lineage=''
    local -A stage_layers stage_lineages
    open_cache
    steps=$(steps_of "$1")
    mapfile -t steps <<<"$steps"
    for step in "${steps[@]}"; do
        case ${step%% *} in
        FROM)
            read -r _ base _ stage <<<"$step"
            begin_stage "$base"
            ;;
        RUN) add_layer "$step" '' '' run_in_layer "${step#RUN }" ;;
        COPY) add_copy "$step" ;;
        WORKDIR | USER | ENV | VOLUME | EXPOSE | STOPSIGNAL | ENTRYPOINT | CMD) add_layer "$step" '' '' config_step "$step" ;;
        *) fail 1 "this instruction is not supported: $step" ;;
        esac
        [ -z "$stage" ] || stage_layers[$stage]=$parent stage_lineages[$stage]=$lineage
    done
    echo "$parent"
}
