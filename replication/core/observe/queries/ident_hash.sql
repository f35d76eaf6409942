-- Returns a hash of pg_ident.conf without its comments, or no row if the role may not read the file.
-- A query cannot name a function that the server lacks or the role may not call. ts_stat() runs a text.
SELECT word FROM ts_stat('SELECT array_to_tsvector(ARRAY[hashtextextended(concat(string_agg(line, chr(10))), 0)::text]) FROM ('
    || CASE WHEN has_function_privilege(to_regproc('pg_catalog.pg_ident_file_mappings'), 'execute')
        THEN 'SELECT ROW(map_name, sys_name, pg_username)::text FROM pg_ident_file_mappings()'
            -- A server runs without the file, but the function fails then.
            || CASE WHEN current_setting('is_superuser')::boolean
                THEN $$ WHERE (SELECT size FROM pg_stat_file(current_setting('ident_file'), true)) > 0$$ ELSE '' END
            || ') l(line)'
    WHEN current_setting('is_superuser')::boolean
        THEN $$SELECT btrim(regexp_replace(raw, '(\s|#.*)+', ' ', 'g')) FROM regexp_split_to_table(encode(
            pg_read_binary_file(current_setting('ident_file'), 0, 1000000, true), 'escape'), '\n') raw) l(line)
            WHERE line <> ''$$
    ELSE 'SELECT NULL::text) l(line) HAVING false' END)
