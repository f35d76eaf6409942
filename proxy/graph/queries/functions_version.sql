-- A text that changes with the functions of users, and with their uses by relations and domains.
SELECT pg_catalog.concat(pg_catalog.count(*), '/', pg_catalog.sum(x::pg_catalog.text::pg_catalog.int8))
FROM (SELECT xmin FROM pg_catalog.pg_proc WHERE oid OPERATOR(pg_catalog.>=) '16384'
    UNION ALL SELECT xmin FROM pg_catalog.pg_depend
    WHERE refclassid OPERATOR(pg_catalog.=) '1255' AND refobjid OPERATOR(pg_catalog.>=) '16384'
      AND classid OPERATOR(pg_catalog.=) ANY ('{2604,2606,2618,2620,3256}')) c(x)
