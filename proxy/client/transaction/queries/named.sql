-- Describes those of the tables in $3 that the transaction has not seen, and fails if it has seen another
-- version of one. $1 and $2 are the names and versions of core/sql/seen_tables.h.
SELECT name, CASE WHEN name OPERATOR(pg_catalog.=) ANY ($1::pg_catalog.int8[])
    THEN pg_catalog.concat('tanist: changed since an earlier read: ', r)::pg_catalog.int8 ELSE version END,
    r::pg_catalog.oid, 0
FROM (
    SELECT r, pg_catalog.hashtextextended(identity, 0) OPERATOR(pg_catalog.>>) 20 AS name,
        pg_catalog.hashtextextended(identity,
            coalesce(pg_catalog.pg_relation_filenode(r), r)::pg_catalog.int8) OPERATOR(pg_catalog.>>) 20 AS version
    FROM (
        SELECT r, (pg_catalog.pg_identify_object(1259, r, 0)).identity FROM (
            -- A schema without USAGE would raise an error, and the word may be no table's name.
            SELECT CASE WHEN pg_catalog.strpos(n, '.') OPERATOR(pg_catalog.=) 0
                    OR pg_catalog.has_schema_privilege(pg_catalog.to_regnamespace(pg_catalog.split_part(n, '.', 1)), 'USAGE')
                THEN pg_catalog.to_regclass(n) END AS r
            FROM (SELECT pg_catalog.unnest(pg_catalog.string_to_array($3, ' ')) AS n) words OFFSET 0) resolved
        WHERE r::pg_catalog.oid OPERATOR(pg_catalog.>=) '16384' OFFSET 0) found
    OFFSET 0) described
WHERE version OPERATOR(pg_catalog.<>) ALL ($2::pg_catalog.int8[]) AND name IS NOT NULL
