// one-address.js OPTIONS LOG: an application on node-postgres, for at most half an hour. OPTIONS are those of its pool, as JSON.
// Each request adds a line to LOG: its kind, its start and its end in seconds since 1970, the row's number or "failed", and the
// number of its loop.
const { appendFileSync } = require('node:fs');
const { createRequire } = require('node:module');
const { setTimeout: sleep } = require('node:timers/promises');

const { Client, Pool } = createRequire(`${process.env.DRV_NPM}/`)('pg');
const options = JSON.parse(process.argv[2]);
const pool = new Pool(options);
const end = Date.now() + 1800_000;
const ignore = () => {};
pool.on('error', ignore);
pool.on('connect', (client) => client.on('error', ignore));

async function write() {
  const id = 1 + Math.floor(Math.random() * 2 ** 52);
  await pool.query('INSERT INTO written VALUES ($1)', [id]);
  return id;
}

// Its request is acknowledged long before the answer comes, so only a keepalive can notice a loss.
async function report() {
  await pool.query('SELECT pg_sleep(0.5)');
  return 0;
}

async function login() {
  const client = new Client(options).on('error', ignore);
  try {
    await client.connect();
    return 0;
  } finally {
    client.end().catch(ignore);
  }
}

async function repeat([request, pauseMs], loop) {
  while (Date.now() < end) {
    const start = Date.now();
    const result = await request().catch(() => 'failed');
    appendFileSync(process.argv[3], `${request.name} ${start / 1000} ${Date.now() / 1000} ${result} ${loop}\n`);
    await sleep(pauseMs);
  }
}

const loops = [[write, 50], [write, 50], [report, 1], [login, 200], [login, 300]];
Promise.all(loops.map(repeat)).then(() => pool.end());
