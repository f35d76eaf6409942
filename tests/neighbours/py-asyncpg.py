"""One session of asyncpg. README describes the requests."""
import asyncio
import itertools
import re
import sys

import asyncpg

connection = cursor = None
blocks = []


def statement(sql, *parameters):
    numbers = itertools.count(1)
    return re.sub(r"\?", lambda _: f"${next(numbers)}", sql), *(int(p) if p.isdigit() else p for p in parameters)


async def serve(request, *args):
    global connection, cursor
    if request == "connect":
        if connection:
            connection.terminate()
        blocks.clear()
        connection = await asyncpg.connect(host="127.0.0.1", port=int(args[0]), user=args[1], password=args[2], database="app", ssl=False,
                                           server_settings={"application_name": args[3]})
    elif request in ("begin", "savepoint"):
        blocks.append(connection.transaction(isolation=args[0], readonly=args[1] == "read_only") if args else connection.transaction())
        await blocks[-1].start()
    elif request == "commit":
        await blocks.pop().commit()
    elif request == "rollback":
        await blocks.pop().rollback()
    elif request == "all":
        return await connection.fetch(*statement(*args))
    elif request == "first":
        row = await connection.fetchrow(*statement(*args))
        return [] if row is None else [row]
    elif request == "open":
        cursor = await connection.cursor(*statement(*args[1:]))
        return await cursor.fetch(int(args[0]))
    elif request == "rest":
        return await cursor.fetch(1000)
    elif request == "blob":
        return await connection.fetch(*statement("SELECT convert_from(lo_get(?::oid), 'UTF8')", *args))
    else:
        raise ValueError(request)
    return []


async def main():
    for line in sys.stdin:
        try:
            answer = ["ok", *(",".join("" if v is None else str(v) for v in row) for row in await serve(*line.rstrip("\n").split("\t")))]
        except (asyncpg.PostgresError, asyncpg.InterfaceError, asyncpg.InternalClientError, OSError) as e:
            answer = ["error", getattr(e, "sqlstate", "none"), " ".join(str(e).split())]
        print(*answer, sep="\t", flush=True)


asyncio.run(main())
