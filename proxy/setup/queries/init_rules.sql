-- Returns the TCP rules of pg_hba.conf as core/init/init_rule.h reads them. The view's options are
-- not all valid as input, so those of an external method come from the file itself.
WITH text AS (
    SELECT number, rtrim(line, chr(13)) AS line
    FROM unnest(string_to_array(encode(pg_read_binary_file(current_setting('hba_file')), 'escape'), chr(10)))
        WITH ORDINALITY t (line, number)
), rules AS (
    SELECT r.*, row_number() OVER () AS place,
        CASE WHEN to_json(r) ->> 'file_name' <> current_setting('hba_file') THEN 0 ELSE line_number END AS number
    FROM pg_hba_file_rules r WHERE type <> 'local'
)
SELECT 'tanist: text=' || concat_ws(chr(9), number, type,
    (SELECT string_agg(CASE WHEN n ~ '^[+A-Za-z0-9_.$-]+$' THEN n ELSE quote_ident(n) END, ',') FROM unnest(database) n),
    (SELECT string_agg(CASE WHEN n ~ '^[+A-Za-z0-9_.$-]+$' THEN n ELSE quote_ident(n) END, ',') FROM unnest(user_name) n),
    CASE WHEN netmask IS NULL THEN address ELSE address || coalesce((SELECT '/' || bits
        FROM generate_series(0, masklen(netmask::inet)) bits
        WHERE netmask(set_masklen(netmask::inet, bits)) = netmask::inet), ' ' || netmask) END,
    auth_method || CASE
        WHEN auth_method <> 'cert' AND array_to_string(options, ' ') ~ 'clientcert=' THEN ' clientcert'
        WHEN external AND written IS NULL THEN ' ...' ELSE '' END,
    CASE WHEN external THEN btrim(written, ' ' || chr(9)) END)
FROM rules LEFT JOIN text USING (number),
    LATERAL (SELECT auth_method IN ('ldap', 'pam', 'radius', 'bsd') AS external,
        CASE WHEN strpos(line, chr(92)) = 0 THEN substring(regexp_replace(line, ' # tanist init$', '')
            FROM '^[[:space:]]*(?:(?:"[^"]*"|, *|[^"[:space:]])+[[:space:]]+){4,5}' || auth_method || '((?:[[:space:]].*)?)$') END AS written) o
ORDER BY place
