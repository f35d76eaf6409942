// What changes something: asks for the token when it is needed, and says what came of it.

import { change, CLEAR_ADVICE, maySendToken, Refused, setToken, token } from './api.js';
import { byId, h, render } from './dom.js';
import { sentence } from './format.js';
import { lookNow, state } from './state.js';

const dialog = /** @type {HTMLDialogElement} */ (byId('dialog'));

/** @param {string} text @param {'ok' | 'bad'} level */
function tell(text, level) {
  render(byId('told'), [
    h(
      'p',
      null,
      h('span', { class: `mark ${level}` }, text),
      ' ',
      h(
        'button',
        { type: 'button', class: 'quiet', 'aria-label': 'Close this message', onclick: () => render(byId('told'), []) },
        'Close',
      ),
    ),
  ]);
}

/** @param {string} title @param {import('./dom.js').Some[]} content */
function show(title, ...content) {
  render(dialog, [h('h2', { id: 'h-dialog' }, title), ...content]);
  if (!dialog.open) dialog.showModal();
}

const close = () => dialog.close();
// What was typed must not come back in the next one, which may be open already.
dialog.addEventListener('close', () => !dialog.open && render(dialog, []));
const closer = (/** @type {string} */ label = 'Cancel') => h('button', { type: 'button', onclick: close }, label);

/** Asks for the token, then goes on. @param {string} why @param {() => void} then */
export function askToken(why, then) {
  /** @param {SubmitEvent} e */
  const onSubmit = (e) => {
    e.preventDefault();
    setToken(String(new FormData(/** @type {HTMLFormElement} */ (e.target)).get('token')).trim());
    close();
    then();
  };
  show(
    'Token',
    h(
      'form',
      { key: 'token', onsubmit: onSubmit },
      h('p', null, why),
      h(
        'label',
        null,
        'The first line of http.token_file, or of http.token in state_dir ',
        h('input', {
          name: 'token',
          type: 'password',
          required: true,
          pattern: '[!-~ ]+',
          autocomplete: 'off',
          autofocus: true,
        }),
      ),
      h('p', { class: 'note' }, 'It stays in this tab until you close it.'),
      h('div', { class: 'buttons' }, closer(), h('button', { class: 'main' }, 'Go on')),
    ),
  );
}

/** Runs a command; asks for the token first if it is needed. @param {string} command @param {object} args @returns {Promise<any[] | null>} */
async function attempt(command, args) {
  let why = 'Changing something needs the token.';
  if (!maySendToken) throw new Refused(403, 'Changing something needs the token', CLEAR_ADVICE);
  for (;;) {
    try {
      if (token()) return await change(command, args);
    } catch (e) {
      const { status, message } = /** @type {Refused} */ (e);
      if (status !== 401 && status !== 403) throw e;
      why = status === 401 ? 'That was not the token.' : sentence(message);
    }
    const given = await new Promise((resolve) => {
      askToken(why, () => resolve(true));
      dialog.addEventListener('close', () => resolve(false), { once: true });
    });
    if (!given) return null;
  }
}

/** @param {unknown} e */
const reason = (e) => (e instanceof Refused ? e.message + (e.hint ? `. ${e.hint}` : '') : String(e));

/** A command that needs no confirmation because another one undoes it. @param {string} command @param {Record<string, any>} args */
export async function act(command, args) {
  try {
    const report = await attempt(command, args);
    if (report) tell([`${command}: done`, ...report.map((r) => r.report)].join('. '), 'ok');
  } catch (e) {
    tell(`${command}: ${reason(e)}`, 'bad');
  }
  lookNow();
}

/** @typedef {{name: string, note: string, ok: boolean}} Candidate */

/**
 * A dry run's report: candidates in their order, those that are none, and what else would happen.
 * @param {string[]} lines @param {string[]} nodes
 */
export function readPlan(lines, nodes) {
  /** @type {Candidate[]} */
  const candidates = [];
  /** @type {string[]} */
  const rest = [];
  for (const line of lines) {
    const m = /^\s+(\d+\.|-)\s+(.*)$/.exec(line);
    const name =
      m && nodes.filter((n) => m[2] === n || m[2].startsWith(`${n} `)).sort((a, b) => b.length - a.length)[0];
    if (m && name) candidates.push({ name, note: m[2].slice(name.length).trim(), ok: m[1] !== '-' });
    else if (!/^(writer now|would promote): /.test(line)) rest.push(line);
  }
  return { candidates, rest };
}

/** The dialog that changes the primary: candidates, what would happen, confirmed by the name of the node. @param {string} cluster */
export async function openSwitchover(cluster) {
  const c = state.sample?.clusters.find((o) => o.cluster === cluster);
  const nodes = (state.sample?.nodes ?? []).filter((n) => n.cluster === cluster).map((n) => n.node);
  const command = c?.writer ? 'switchover' : 'failover';
  const title = command === 'switchover' ? `Switch over from ${c?.writer}` : `Fail over ${cluster}`;
  /** @type {{candidates: Candidate[], to: string, rest: string[], error: string, typed: string, loss: boolean, busy: boolean}} */
  const d = { candidates: [], to: '', rest: [], error: '', typed: '', loss: false, busy: false };

  /** @param {object} args */
  const ask = async (args) =>
    (await attempt(command, { cluster, ...args, ...(d.loss && { accept_data_loss: true }) }))?.map((r) => r.report);

  /** @param {string} to */
  const plan = async (to) => {
    let lines;
    d.error = '';
    try {
      lines = await ask({ dry_run: true, ...(to && { to }) });
      if (!lines) return false;
    } catch (e) {
      const r = /** @type {Refused} */ (e);
      d.error = r.message;
      lines = (r.hint ?? '').split('\n').filter(Boolean);
    }
    const found = readPlan(lines, nodes);
    if (!to) d.candidates = found.candidates;
    d.to = to || found.candidates.find((o) => o.ok)?.name || '';
    d.rest = found.rest;
    draw();
    return true;
  };

  /** @param {SubmitEvent} e */
  const onSubmit = async (e) => {
    e.preventDefault();
    if (d.typed !== d.to || d.busy) return;
    d.busy = true;
    draw();
    try {
      const lines = await ask({ to: d.to });
      close();
      if (lines) tell(lines.slice(0, 2).join('; '), 'ok');
    } catch (error) {
      d.busy = false;
      d.error = reason(error);
      draw();
    }
    lookNow();
  };

  /** @param {Candidate} o */
  const option = (o) =>
    h(
      'label',
      { key: o.name, class: 'candidate' },
      h('input', {
        type: 'radio',
        name: 'to',
        value: o.name,
        checked: o.name === d.to,
        disabled: !o.ok,
        onchange: () => {
          d.typed = '';
          plan(o.name);
        },
      }),
      ' ',
      h('b', null, o.name),
      ' ',
      h('span', { class: 'sub' }, o.note),
    );

  function draw() {
    const ready = d.typed === d.to && d.to !== '' && !d.busy;
    show(
      title,
      h(
        'form',
        { key: 'change', onsubmit: onSubmit },
        d.candidates.length > 0 &&
          h('fieldset', { disabled: d.busy }, h('legend', null, 'New primary'), d.candidates.map(option)),
        d.error && h('p', { class: 'mark bad', role: 'alert' }, d.error),
        d.rest.map((line, i) => h('p', { key: `plan ${i}` }, sentence(line))),
        command === 'switchover' && !d.loss && !d.error.includes('--accept-data-loss')
          ? h('p', null, 'Nothing is lost: writes wait until the new primary has all of the old one.')
          : h(
              'label',
              null,
              h('input', {
                type: 'checkbox',
                checked: d.loss,
                onchange: () => {
                  d.loss = !d.loss;
                  plan(d.to);
                },
              }),
              ` Accept that ${command === 'switchover' ? 'slots and unlogged rows' : 'writes'} which only the old primary has are lost`,
            ),
        d.to &&
          h(
            'label',
            { key: 'typed' },
            'Type ',
            h('b', null, d.to),
            ' to confirm ',
            h('input', {
              name: 'confirm',
              autocomplete: 'off',
              spellcheck: 'false',
              disabled: d.busy,
              oninput: (/** @type {Event} */ e) => {
                d.typed = /** @type {HTMLInputElement} */ (e.target).value;
                draw();
              },
            }),
          ),
        h(
          'div',
          { class: 'buttons' },
          closer(d.busy ? 'Close' : 'Cancel'),
          h(
            'button',
            { class: 'main', disabled: !ready },
            d.busy ? 'Under way…' : command === 'switchover' ? 'Switch over' : 'Fail over',
          ),
        ),
      ),
    );
  }
  await plan('');
}
