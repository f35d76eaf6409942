// Requests to the daemon. Tokens stay in this tab's session storage and go into a header, never into the URL of a request.

/** Where the token is kept that the user has typed, and the one from the link of `tanist dashboard`, which can only read. */
const TYPED = 'tanist.token';
const LINKED = 'tanist.linked';

/** False if a token would cross the network in clear: the browser says true only for HTTPS and for its own host. */
export const maySendToken = window.isSecureContext;
export const CLEAR_ADVICE =
  'This page sends no token in clear to another host. Open it through a tunnel, as “tanist dashboard” explains, or set “tls = on” in [http].';

/** What the daemon answered instead of doing it; status 0: it did not answer. */
export class Refused extends Error {
  /** @param {number} status @param {string} message @param {string | null} [hint] */
  constructor(status, message, hint = null) {
    super(message);
    this.status = status;
    this.hint = hint;
  }
}

export function token() {
  return sessionStorage.getItem(TYPED);
}

/** @param {string} value */
export function setToken(value) {
  sessionStorage.setItem(TYPED, value);
}

/** Moves a token out of the address bar, so that it is neither bookmarked nor copied with the address. */
export function takeLinkedToken() {
  const value = /^#token=(\w+)$/.exec(location.hash)?.[1];
  if (!value) return;
  history.replaceState(null, '', location.pathname + location.search);
  if (maySendToken) sessionStorage.setItem(LINKED, value);
}

/** @param {string} path @param {RequestInit} init @param {string} [key] which token is sent */
async function request(path, init, key = sessionStorage.getItem(LINKED) ? LINKED : TYPED) {
  const known = maySendToken ? sessionStorage.getItem(key) : null;
  const headers = { Accept: 'application/json', ...(known ? { Authorization: `Bearer ${known}` } : {}) };
  let r;
  try {
    r = await fetch(`/api/v1/${path}`, { ...init, headers });
  } catch (e) {
    throw new Refused(0, 'tanist does not answer');
  }
  if (r.ok) return r;
  const e = await r.json().catch(() => ({}));
  if (r.status === 401 && known === sessionStorage.getItem(key)) sessionStorage.removeItem(key);
  throw new Refused(r.status, e.error ?? `HTTP ${r.status}`, e.hint);
}

/**
 * The rows of a SHOW command.
 * @param {string} what @param {Set<string>} [silent] gets the members and nodes whose part is missing, such as "member a"
 * @returns {Promise<any[]>}
 */
export async function show(what, silent) {
  const r = await request(what, { signal: AbortSignal.timeout(10000) });
  for (const who of r.headers.get('Tanist-Silent')?.split(', ') ?? []) silent?.add(who);
  return r.json();
}

/** Runs a command that only reads, and returns its rows. @param {string} what @param {object} args @returns {Promise<any[]>} */
export async function run(what, args) {
  return (await request(what, { method: 'POST', body: JSON.stringify(args) })).json();
}

/** Runs a command with the typed token, and returns the lines of its report. @param {string} what @param {object} args @returns {Promise<any[]>} */
export async function change(what, args) {
  return (await request(what, { method: 'POST', body: JSON.stringify(args) }, TYPED)).json();
}

/**
 * Events as they happen, from the one after `after` on. Returns when the stream ends.
 * @param {number} after @param {AbortSignal} signal @param {(events: any[]) => void} onEvents
 */
export async function follow(after, signal, onEvents) {
  const r = await request(`stream?after=${after}`, { signal });
  const reader = /** @type {ReadableStream<Uint8Array>} */ (r.body).getReader();
  const decoder = new TextDecoder();
  let text = '';
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return;
    text += decoder.decode(value, { stream: true });
    const blocks = text.split('\n\n');
    text = /** @type {string} */ (blocks.pop());
    const events = blocks.flatMap((b) =>
      b
        .split('\n')
        .filter((l) => l.startsWith('data: '))
        .map((l) => JSON.parse(l.slice(6))),
    );
    if (events.length) onEvents(events);
  }
}
