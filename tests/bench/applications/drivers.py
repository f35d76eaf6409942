"""Programs of psycopg 2 and 3 and of SQLAlchemy for applications.pl. The argument names one of PROGRAMS."""
import itertools
import os
import select
import sys
import time

import psycopg2

COUNT = int(os.environ["BENCH_COUNT"])
OTHER_TANIST = "port=" + os.environ["BENCH_OTHER_PORT"]
READ_QUIET = "SELECT title FROM quiet WHERE id = %s"


def ids():
    """Yields ids of the table quiet for BENCH_SECONDS, with the pause of a busy application between two."""
    end = time.monotonic() + float(os.environ["BENCH_SECONDS"])
    for i in itertools.cycle(range(1, 21)):
        if time.monotonic() > end:
            return
        yield i
        time.sleep(0.005)


def autocommit(conninfo=""):
    connection = psycopg2.connect(conninfo)
    connection.autocommit = True
    return connection.cursor()


def misses(cursor, note):
    cursor.execute("SELECT 1 FROM note WHERE id = %s", (note,))
    return cursor.fetchone() is None


def second_connection():
    writer, reader = autocommit(OTHER_TANIST), autocommit()
    missed = 0
    for _ in range(COUNT):
        writer.execute("INSERT INTO note (title) VALUES ('new') RETURNING id")
        missed += misses(reader, writer.fetchone()[0])
    print(f"{missed} of {COUNT}")


def notification():
    writer, listener = autocommit(OTHER_TANIST), autocommit()
    connection = listener.connection
    listener.execute("LISTEN notes")
    missed = 0
    for _ in range(COUNT):
        writer.execute("WITH n AS (INSERT INTO note (title) VALUES ('new') RETURNING id) SELECT pg_notify('notes', id::text) FROM n")
        while not connection.notifies:
            if not select.select([connection], [], [], 30)[0]:
                sys.exit("no notification came within 30 s")
            connection.poll()
        missed += misses(listener, connection.notifies.pop().payload)
    print(f"{missed} of {COUNT}")


def reads(first=None, between=None):
    cursor = autocommit()
    if first:
        cursor.execute(first)
    for i in ids():
        if between:
            cursor.execute(between)
        cursor.execute(READ_QUIET, (i,))


def transactions(connection):
    """Both versions of psycopg begin a transaction with the first statement."""
    cursor = connection.cursor()
    for i in ids():
        cursor.execute(READ_QUIET, (i,))
        cursor.execute("SELECT count(*) FROM quiet")
        connection.commit()


def with_psycopg3():
    import psycopg

    transactions(psycopg.connect(""))


def with_sqlalchemy():
    import sqlalchemy as sa
    from sqlalchemy import orm

    class Quiet(orm.declarative_base()):
        __tablename__ = "quiet"
        id = sa.Column(sa.Integer, primary_key=True)
        title = sa.Column(sa.Text)

    engine = sa.create_engine("postgresql+psycopg2://")
    for i in ids():
        with orm.Session(engine) as session:
            session.get(Quiet, i)
            session.query(Quiet).count()


PROGRAMS = {
    "second-connection": second_connection,
    "notification": notification,
    "reads": reads,
    "reads-after-set": lambda: reads(first="SET statement_timeout = '30s'"),
    "reads-both": lambda: reads(between="SELECT max(id) FROM busy"),
    "psycopg2": lambda: transactions(psycopg2.connect("")),
    "psycopg3": with_psycopg3,
    "sqlalchemy": with_sqlalchemy,
}
PROGRAMS[sys.argv[1]]()
