# A library for shared_preload_libraries that inserts into the table public.beat, as an extension might during a major upgrade.
#
# writer.database names the database of a background worker, which inserts every 5 ms. With writer.rests = on, that runs only in a server
# that pg_upgrade has started. If the data directory of such a server contains the text writer.hook, each session inserts too.
package Writer;

use strict;
use warnings;
use Exporter 'import';
use IPC::Run ();

our @EXPORT_OK = qw(build_writer);

my $source = <<'END';
#include "postgres.h"

#include "access/xact.h"
#include "catalog/namespace.h"
#include "executor/executor.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "postmaster/bgworker.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

PG_MODULE_MAGIC;

PGDLLEXPORT void _PG_init(void);
PGDLLEXPORT void writer_main(Datum arg);

static const char *option(const char *name)
{
    const char *value = GetConfigOption(name, true, false);
    return value ? value : "";
}

static void insert_row(void)
{
    if (!RangeVarGetRelid(makeRangeVar("public", "beat", -1), NoLock, true))
        return;
    SPI_connect();
    PushActiveSnapshot(GetTransactionSnapshot());
    SPI_execute("INSERT INTO public.beat SELECT count(*) FROM public.beat", false, 0);
    PopActiveSnapshot();
    SPI_finish();
}

static void on_executor_end(QueryDesc *query)
{
    static bool has_run;
    standard_ExecutorEnd(query);
    if (has_run || XactReadOnly)
        return;
    has_run = true;
    insert_row();
}

void writer_main(Datum arg)
{
    (void)arg;
    pqsignal(SIGTERM, die);
    BackgroundWorkerUnblockSignals();
    BackgroundWorkerInitializeConnection(option("writer.database"), NULL, 0);
    SetConfigOption("synchronous_commit", "local", PGC_USERSET, PGC_S_OVERRIDE);
    for (;;) {
        CHECK_FOR_INTERRUPTS();
        StartTransactionCommand();
        insert_row();
        CommitTransactionCommand();
        pg_usleep(5000);
    }
}

void _PG_init(void)
{
    BackgroundWorker worker = {.bgw_name = "writer",
                               .bgw_library_name = "writer",
                               .bgw_function_name = "writer_main",
                               .bgw_flags =
                                   BGWORKER_SHMEM_ACCESS | BGWORKER_BACKEND_DATABASE_CONNECTION,
                               .bgw_start_time = BgWorkerStart_RecoveryFinished,
                               .bgw_restart_time = 1};
    if (*option("writer.database") && (IsBinaryUpgrade || !*option("writer.rests")))
        RegisterBackgroundWorker(&worker);
    if (IsBinaryUpgrade && *option("writer.hook") && strstr(DataDir, option("writer.hook")))
        ExecutorEnd_hook = on_executor_end;
}
END

# Compiles the library with the server's headers in that folder, into a file that must be named writer.so.
sub build_writer
{
    my ($headers, $file) = @_;
    return IPC::Run::run([ qw(cc -shared -fPIC -x c - -I), $headers, '-o', $file ], \$source) || die "the writer does not compile\n";
}

1;
