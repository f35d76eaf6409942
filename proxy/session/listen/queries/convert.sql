-- Converts the payloads $1 from the encoding $2 to $3. Both lists are hexadecimal, with commas.
SELECT pg_catalog.string_agg(
    pg_catalog.encode(pg_catalog.convert(pg_catalog.decode(payload, 'hex'), $2, $3), 'hex'), ',' ORDER BY n)
FROM pg_catalog.unnest(pg_catalog.string_to_array($1, ',')) WITH ORDINALITY p(payload, n)
