-- Runs the shell script in tanist_cli.script, and returns its output with a last character that is 0 for success.
-- A replica has no table to copy into, so the output goes through a file. Backups leave such a file out.
COPY (SELECT translate(encode(convert_to(current_setting('tanist_cli.script'), getdatabaseencoding()), 'base64'), chr(10), ''))
    TO PROGRAM 'mkdir -p base/pgsql_tmp && { base64 -d | sh && printf 0 || printf 1; } >base/pgsql_tmp/pgsql_tmp_tanist.$PPID 2>&1';
SELECT set_config('tanist_cli.output',
    encode(pg_read_binary_file('base/pgsql_tmp/pgsql_tmp_tanist.' || pg_backend_pid()), 'escape'), true);
COPY (SELECT WHERE false) TO PROGRAM 'rm base/pgsql_tmp/pgsql_tmp_tanist.$PPID';
SELECT current_setting('tanist_cli.output')
