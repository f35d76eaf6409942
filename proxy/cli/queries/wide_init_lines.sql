-- Returns the file, number and network of each line for all roles that init of 0.3.0 has written into
-- pg_hba.conf. It wrote them in one block below its comment. Later versions end each line with a comment.
WITH lines AS (
    SELECT file, n, line,
           pg_catalog.substring(line, '^host all all ([^ ]+) (?:scram-sha-256|md5) *$') AS network
    FROM pg_catalog.current_setting('hba_file') file,
         -- A comment may be in another encoding than the database.
         pg_catalog.encode(pg_catalog.pg_read_binary_file(file), 'escape') contents,
         pg_catalog.regexp_split_to_table(contents, E'\r?\n') WITH ORDINALITY l(line, n)),
blocks AS (
    SELECT *, pg_catalog.max(n) FILTER (WHERE network IS NULL) OVER (ORDER BY n) AS heading FROM lines)
SELECT b.file, b.n, b.network FROM blocks b JOIN lines h ON h.n = b.heading
WHERE b.network IS NOT NULL AND h.line = '# Added by tanist init.'
ORDER BY b.n
