-- Lets the role tanist read the server's rules, by which tanist judges its clients. Version 15 has
-- added the second function.
DO $$
DECLARE
    reader regprocedure;
BEGIN
    FOR reader IN SELECT oid FROM pg_catalog.pg_proc
        WHERE proname IN ('pg_hba_file_rules', 'pg_ident_file_mappings') AND pronamespace = 'pg_catalog'::regnamespace
    LOOP
        EXECUTE pg_catalog.format('GRANT EXECUTE ON FUNCTION %s TO tanist', reader);
    END LOOP;
END $$
