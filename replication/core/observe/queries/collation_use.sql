-- Returns which libraries this database uses, and which of them its indexes and partition keys
-- depend on, as bits of enum collation_library. own_default is its row of collation_defaults.
, keys AS (
    SELECT unnest(indcollation::oid[]) AS oid FROM pg_catalog.pg_index WHERE indexrelid >= 16384
    UNION SELECT unnest(partcollation::oid[]) FROM pg_catalog.pg_partitioned_table
    UNION SELECT rngcollation FROM pg_catalog.pg_range
), used AS (
    SELECT 100::oid AS oid, provider, locale, version FROM own_default
    UNION ALL
    SELECT oid, collprovider, collcollate::text,
        CASE WHEN collprovider = 'i' THEN pg_collation_actual_version(oid) END
    FROM pg_catalog.pg_collation WHERE collprovider <> 'd' AND oid IN (
        SELECT oid FROM keys
        -- pg_depend leaves out the collations that are built in.
        UNION SELECT attcollation FROM pg_catalog.pg_attribute WHERE attrelid >= 16384
        UNION SELECT refobjid FROM pg_catalog.pg_depend
            WHERE refclassid = 'pg_catalog.pg_collation'::regclass AND deptype <> 'p')
), libraries AS (
    -- ICU 73 changed the root order and kept its version, so the version of the languages counts for that order too.
    SELECT oid, CASE
        WHEN provider = 'i' AND version = (SELECT pg_collation_actual_version(oid) FROM pg_catalog.pg_collation
            WHERE collname = 'und-x-icu' AND collnamespace = 'pg_catalog'::regnamespace) THEN 2 | 4
        WHEN provider = 'i' THEN 4
        WHEN provider <> 'c' OR locale ~* '^(c|posix)$' THEN 0
        WHEN locale ~* '^c[.]' THEN 8
        ELSE 1 END AS bit
    FROM used
)
-- An expression, a predicate, or text within another type may be compared by any of the collations.
SELECT bit_or(bit), coalesce(bit_or(bit) FILTER (WHERE oid IN (SELECT oid FROM keys) OR EXISTS
    (SELECT FROM pg_catalog.pg_index WHERE indexprs IS NOT NULL OR indpred IS NOT NULL
        OR EXISTS (SELECT FROM pg_catalog.pg_opclass WHERE oid = ANY (indclass)
            AND opcintype = ANY ('{jsonb, record, anyarray}'::regtype[])))), 0)
FROM libraries
