# Proves from the WAL that no program has changed a table while pg_upgrade ran.
#
# The replicas stop at the primary's shutdown checkpoint, and rsync compares only sizes. So a later change of a file that pg_upgrade links
# would never reach them. pg_upgrade runs the old server after that checkpoint, and the new one once more after it has made the links.
# shellcheck shell=bash

# The input has the paths of the linked files, and then pg_waldump's records. The output is the first and the last LSN, the LSN before the
# first, and the DATABASE/FILENODE and description of the first record that changes a linked file. Hint bits do not count as a change.
# shellcheck disable=SC2016 # a program of awk
readonly WAL_SCAN='
function relation(path,   part, n) {
    n = split(path, part, "/")
    sub(/[^0-9].*/, "", part[n])
    return part[n - 1] "/" part[n]
}
function field(name) {
    match($0, name " +[^ ,]+")
    return substr($0, RSTART + length(name), RLENGTH - length(name))
}
/^\// { linked[relation($0)]; next }
!/^rmgr: / { next }
{ last = field("lsn:") }
!first { first = last; before = field("prev") }
/desc: FPI_FOR_HINT/ { next }
{
    for (i = 3; i <= NF; i++)
        if (($(i - 1) == "rel" || $2 == "Storage") && relation($i) in linked) {
            found = relation($i) " " $2 field("desc:")
            exit
        }
}
END { print first ? first " " last " " before " " found : "" }'

# The names in a database of the encoding SQL_ASCII may be invalid in UTF-8.
readonly RELATION_NAMES="
SET client_encoding = SQL_ASCII;
SELECT format('%s/%s %s in the database %I', d.oid, pg_relation_filenode(c.oid), c.oid::regclass, datname) FROM pg_class c, pg_database d
    WHERE datname = current_database() AND (c.oid >= 16384 OR relname ~ '^pg_largeobject') AND pg_relation_filenode(c.oid) IS NOT NULL"

# Saves the relations' names for error messages. The WAL has only file numbers, and no server runs when it is read.
record_names() {
    local database names
    names="libraries $(own_sql 'SHOW shared_preload_libraries')"
    list_databases
    for database in "${databases[@]}"; do names+=$'\n'$(own_sql "$RELATION_NAMES" "${database#* }"); done
    write_file "$state/names" <<<"$names"
}

# scan_wal TIMELINE LSN: reads the WAL of the current cluster from LSN on, which is given as a number. Sets the variables of WAL_SCAN's
# output.
scan_wal() {
    local linked start found
    printf -v start %X/%X $(($2 >> 32)) $(($2 & 0xFFFFFFFF))
    linked=$(find "$old_data/base/" "$old_data"/pg_tblspc/*/PG_"$old_major"_*/ -type f -links +1 -name '[0-9]*')
    # pg_waldump fails at the end of the WAL too, so the caller checks the last LSN.
    found=$({ printf '%s\n' "$linked" && LC_ALL=C guarded 125 "$bin/pg_waldump" -p "$data/pg_wal" -t "$1" -s "$start" 2>/dev/null || true; } | awk "$WAL_SCAN")
    read -r first_lsn last_lsn lsn_before changed_file changing_record <<<"$found"
}

# Scans all WAL of the new cluster. That WAL is from after the links were made, because pg_upgrade runs pg_resetwal then.
scan_new_wal() {
    local segments size name
    use_new
    first_lsn='' changed_file='' segments=("$data"/pg_wal/00000001????????????????)
    ((${#segments[@]} > 0)) || return 0
    size=$(stat -c %s "${segments[0]}") name=${segments[0]##*/}
    scan_wal 1 $((16#${name:8:8} << 32 | 16#${name:16:8} * size))
}

# expect_no_change old|new: fails if the last scan found a change, or did not reach the checkpoint in `control`.
expect_no_change() {
    local name='' libraries=''
    if [[ $changed_file ]]; then
        if [[ -f $state/names ]]; then
            name=$(sed -n "s|^$changed_file ||p" "$state/names")
            libraries=$(sed -n 's/^libraries //p' "$state/names")
        fi
        fail 1 "the $1 server on ${given[HOST]} wrote to ${name:-the file $changed_file} while pg_upgrade ran it ($changing_record), and the replicas would lack that. Turn off the extension or trigger that writes there${libraries:+. The server preloads $libraries}"
    fi
    number_of "${last_lsn:-0/0}"
    ((REPLY == checkpoint)) && [[ ${control[Database cluster state]} == 'shut down' ]] || lack_proof "$1"
}

lack_proof() {
    fail 1 "pg_waldump cannot read all WAL that the $1 server on ${given[HOST]} wrote during pg_upgrade, so nothing proves that the replicas have the same tables. Check $data/pg_wal"
}

# prove_tables_unchanged CHECKPOINT: fails unless all linked files are as they were at that checkpoint, which is a number.
prove_tables_unchanged() {
    use_old
    # pg_upgrade has renamed the control file.
    mkdir -p "$state/last/global"
    ln -sf "$data/global/pg_control.old" "$state/last/global/pg_control"
    data=$state/last read_control
    scan_wal "$timeline" "$1"
    expect_no_change old
    number_of "$first_lsn"
    ((REPLY == $1)) || lack_proof old
    scan_new_wal
    read_control
    expect_no_change new
    [[ $lsn_before == 0/00000000 ]] || lack_proof new
}

# Keeps the old cluster from starting if the new server may have written to the linked files, because such rows are corrupt for the old
# version. Without its control file the old server cannot start, and the daemon fails over. Until pg_upgrade logs "Setting next OID", the
# new WAL concerns no linked file.
disable_changed_cluster() {
    [[ -f $old_data/global/pg_control.old ]] && grep -qs '^Setting next OID.* ok$' "$state/pg_upgrade.log" || return 0
    scan_new_wal
    if [[ $first_lsn && ! $changed_file ]]; then
        # The new cluster is removed next, so a repeated step must not read its WAL.
        rm "$state/pg_upgrade.log"
        sync "$state"
        return 0
    fi
    mv "$old_data"/global/pg_control.{old,unusable}
    sync "$old_data/global"
    say warning "the new server has changed tables that it shares with the old one, or its WAL is unreadable. So a replica must take over, and this node needs tanist rebuild"
}
