-- Locks the relations in standin.oids as a reader does, and returns those that it could lock.
-- The search_path must be pg_catalog. No prepared statement is ever planned or executed.
SET LOCAL lock_timeout = 100;
DO $$
DECLARE
    r regclass;
    indexed regclass;
    held oid[] := '{}';
BEGIN
    FOREACH r IN ARRAY current_setting('standin.oids')::oid[] LOOP
        BEGIN
            indexed := (SELECT indrelid FROM pg_index WHERE indexrelid = r);
            IF indexed IS NOT NULL THEN
                -- Only planning locks an index, but it would run functions of users as this role.
                -- So REINDEX is held up by ROW EXCLUSIVE on the table.
                EXECUTE 'PREPARE standin AS DELETE FROM ONLY ' || indexed;
            ELSE
                -- LOCK needs a privilege, refuses materialized views and descends into views. This
                -- function keeps its ACCESS SHARE lock without these limits, but needs libxml.
                BEGIN
                    PERFORM table_to_xmlschema(r, false, false, '');
                EXCEPTION WHEN OTHERS THEN
                    EXECUTE 'PREPARE standin AS SELECT FROM ONLY ' || r;
                END;
            END IF;
            DEALLOCATE ALL;
            held := held || r::oid;
        EXCEPTION WHEN OTHERS THEN
            NULL;
        END;
    END LOOP;
    PERFORM set_config('standin.oids', held::text, true);
END
$$;
SELECT unnest(current_setting('standin.oids')::oid[])
