// browser.mjs FOLDER CHROMIUM: a headless browser for tests/lib/Browser.pm. Each line of the input is {"code": "...", "args": {...}}: the body of
// an async function of `page`, `args` and `browser`. Each line of the output is {"value": ...} or {"error": "..."}; the first one says that it is ready.
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';

const [folder, executablePath] = process.argv.slice(2);
const require = createRequire(`${folder}/`);
const { chromium } = require('playwright-core');
const say = (answer) => process.stdout.write(`${JSON.stringify(answer)}\n`);

// The sandbox needs rights that a container does not give; only our own page is opened.
const browser = await chromium.launch({
  executablePath,
  chromiumSandbox: false,
  args: [
    '--disable-gpu',
    '--disable-dev-shm-usage',
    '--no-proxy-server',
    '--host-resolver-rules=MAP other.test 127.0.0.1',
  ],
});
const page = await browser.newPage({ viewport: { width: 1280, height: 900 } });
page.setDefaultTimeout(Number(process.env.PG_TEST_TIMEOUT_DEFAULT ?? 60) * 1000);

/** What the page said and asked for, for tests to look at. */
const seen = { console: [], requests: [], dialogs: [] };
page.on('console', (m) => ['error', 'warning'].includes(m.type()) && seen.console.push(m.text()));
page.on('pageerror', (e) => seen.console.push(String(e.stack)));
page.on('request', (r) => seen.requests.push(r.url()));
page.on('dialog', (d) => {
  seen.dialogs.push(d.message());
  d.dismiss();
});

const AsyncFunction = (async () => {}).constructor;
say({ value: browser.version() });
for await (const line of createInterface({ input: process.stdin })) {
  const { code, args } = JSON.parse(line);
  try {
    say({
      value: (await new AsyncFunction('page', 'args', 'seen', 'require', code)(page, args, seen, require)) ?? null,
    });
  } catch (e) {
    say({ error: String(e.message ?? e) });
  }
}
await browser.close();
