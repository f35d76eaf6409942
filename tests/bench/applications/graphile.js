// graphile-worker for applications.pl. `setup` makes its schema. `jobs` commits a row together with a job, BENCH_COUNT times, and
// prints how many jobs did not find their row.
"use strict";
const { EventEmitter, once } = require("node:events");
const { Logger, run, runMigrations } = require("graphile-worker");
const { Pool } = require("pg");

const logger = new Logger(() => (level, message) => {
    if (level === "error") console.error(message);
});

/** @returns {Promise<void>} */
async function jobs() {
    const count = Number(process.env.BENCH_COUNT);
    const results = new EventEmitter();
    // A task reads through the pool of its own data layer, not through that of the queue.
    const tasks = new Pool({ port: Number(process.env.BENCH_OTHER_PORT) });
    /** @type {import("graphile-worker").Task} */
    const readNote = async (payload) => {
        const { rowCount } = await tasks.query("SELECT 1 FROM note WHERE id = $1", [payload.id]);
        results.emit("read", rowCount);
    };
    const runner = await run({ logger, noHandleSignals: true, taskList: { readNote } });
    const application = new Pool();
    let missed = 0;
    for (let i = 0; i < count; i++) {
        const read = once(results, "read");
        await application.query(
            "WITH n AS (INSERT INTO note (title) VALUES ('new') RETURNING id) " +
                "SELECT graphile_worker.add_job('readNote', json_build_object('id', id)) FROM n",
        );
        const [rows] = await read;
        if (rows === 0) missed++;
    }
    await runner.stop();
    await Promise.all([application.end(), tasks.end()]);
    console.log(`${missed} of ${count}`);
}

(process.argv[2] === "setup" ? runMigrations({ logger }) : jobs()).catch((error) => {
    console.error(error);
    process.exit(1);
});
