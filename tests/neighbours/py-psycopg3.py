"""One session of psycopg 3. README describes the requests."""
import sys

import psycopg

connection = cursor = None
blocks = []


def execute(on, sql, *parameters):
    return on.execute(sql.replace("?", "%s"), [int(p) if p.isdigit() else p for p in parameters] or None)


def serve(request, *args):
    global connection, cursor
    if request == "connect":
        if connection:
            connection.close()
        blocks.clear()
        connection = psycopg.connect(host="127.0.0.1", port=args[0], user=args[1], password=args[2], application_name=args[3],
                                     dbname="app", sslmode="disable", autocommit=True)
        # With a small cache, psycopg soon deallocates statements inside of transactions.
        connection.prepare_threshold, connection.prepared_max = 2, 20
    elif request in ("begin", "savepoint"):
        if args:
            connection.isolation_level = psycopg.IsolationLevel[args[0].upper()]
            connection.read_only = args[1] == "read_only" or None
        block = connection.transaction()
        blocks.append((block, block.__enter__()))
    elif request in ("commit", "rollback"):
        block, transaction = blocks.pop()
        transaction.force_rollback = request == "rollback"
        block.__exit__(None, None, None)
    elif request == "all":
        result = execute(connection, *args)
        return result.fetchall() if result.description else []
    elif request == "first":
        return execute(connection, *args).fetchmany(1)
    elif request == "open":
        cursor = connection.cursor("rows")
        return execute(cursor, *args[1:]).fetchmany(int(args[0]))
    elif request == "rest":
        with cursor:
            return cursor.fetchall()
    elif request == "blob":
        return execute(connection, "SELECT convert_from(lo_get(?::oid), 'UTF8')", *args).fetchall()
    else:
        raise ValueError(request)
    return []


for line in sys.stdin:
    try:
        answer = ["ok", *(",".join("" if v is None else str(v) for v in row) for row in serve(*line.rstrip("\n").split("\t")))]
    except psycopg.Error as e:
        answer = ["error", e.sqlstate or "none", " ".join(str(e).split())]
    print(*answer, sep="\t", flush=True)
