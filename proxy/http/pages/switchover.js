// The dialog that changes the primary: candidates, what would happen, and a confirmation by the node's name.

import { act, attempt, failure, unknownOutcome } from './actions.js';
import { Refused } from './api.js';
import { openChange, outcome } from './changes.js';
import { buttons, Dialog, tell } from './dialog.js';
import { h } from './dom.js';
import { sentence } from './format.js';
import { lookNow, state } from './state.js';

/** @typedef {{name: string, note: string, ok: boolean}} Candidate */

/**
 * A dry run's report: candidates in their order, those that are none, and what else would happen.
 * @param {string[]} lines @param {string[]} nodes
 */
function readPlan(lines, nodes) {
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

class Switchover {
  /** @type {'planning' | 'planned' | 'sent' | 'unknown'} */
  phase = 'planning';
  /** @type {Candidate[]} */
  candidates = [];
  /** The plan's other lines. @type {string[]} */
  rest = [];
  to = '';
  typed = '';
  error = '';
  acceptsLoss = false;
  /** Counts the plans, so that a late one replaces no newer one. */
  plans = 0;

  /** @param {import('./state.js').Cluster} c */
  constructor(c) {
    this.cluster = c.cluster;
    /** The daemon refuses if another node has become the primary since. */
    this.from = c.writer ?? c.last_primary;
    this.command = c.writer ? 'switchover' : 'failover';
    this.dialog = new Dialog(c.writer ? `Switch over from ${c.writer}` : `Fail over ${c.cluster}`, this.content());
  }

  /** @param {object} args */
  ask(args) {
    const { cluster, from, acceptsLoss } = this;
    return attempt(this.command, {
      cluster,
      ...(from && { from }),
      ...(acceptsLoss && { accept_data_loss: true }),
      ...args,
    });
  }

  /** @param {string} to empty for the best candidate */
  async plan(to) {
    const number = ++this.plans;
    let lines;
    let error = '';
    this.phase = 'planning';
    this.to = to;
    this.draw();
    try {
      lines = await this.ask({ dry_run: true, ...(to && { to }) });
    } catch (e) {
      const refused = /** @type {Refused} */ (e);
      error = refused.message;
      lines = (refused.hint ?? '').split('\n').filter(Boolean);
    }
    if (!lines) this.dialog.close();
    if (!lines || number !== this.plans) return;
    const nodes = (state.sample?.nodes ?? []).filter((n) => n.cluster === this.cluster).map((n) => n.node);
    const { candidates, rest } = readPlan(lines, nodes);
    if (!to) this.candidates = candidates;
    Object.assign(this, { phase: 'planned', error, rest, to: to || candidates.find((o) => o.ok)?.name || '' });
    this.draw();
  }

  get isReady() {
    return this.phase === 'planned' && this.to !== '' && this.typed === this.to;
  }

  async run() {
    const { cluster, to } = this;
    this.phase = 'sent';
    this.error = '';
    this.draw();
    lookNow();
    try {
      const lines = await this.ask({ to });
      this.dialog.close();
      if (lines)
        tell(lines.slice(0, 2).join('; '), 'ok', (s) =>
          s.clusters.some((c) => c.cluster === cluster && c.writer === to && c.write_reason !== 'suspect'),
        );
    } catch (e) {
      this.phase = e instanceof Refused && e.status === 0 ? 'unknown' : 'planned';
      this.error = failure(this.command, e);
      if (!this.dialog.isOpen) tell(`${this.command}: ${this.error}`, 'bad');
      this.draw();
    }
    lookNow();
  }

  /** @param {Candidate} o */
  option(o) {
    const onChange = () => {
      this.typed = '';
      this.plan(o.name);
    };
    const input = {
      type: 'radio',
      name: 'to',
      value: o.name,
      checked: o.name === this.to,
      disabled: !o.ok,
      onchange: onChange,
    };
    return h(
      'label',
      { key: o.name, class: 'candidate' },
      h('input', input),
      ' ',
      h('b', null, o.name),
      ' ',
      h('span', { class: 'sub' }, o.note),
    );
  }

  /** The one statement about loss: the question, the plan's own warning, or that there is none. */
  loss() {
    const isSwitchover = this.command === 'switchover';
    if (isSwitchover && !this.acceptsLoss && !this.error.includes('--accept-data-loss'))
      return (
        this.phase === 'planned' &&
        !this.error &&
        !this.rest.some((line) => /^warning|unlogged/.test(line)) &&
        h('p', { key: 'lossless' }, 'Nothing is lost: writes wait until the new primary has all of the old one.')
      );
    const onChange = () => {
      this.acceptsLoss = !this.acceptsLoss;
      this.plan(this.to);
    };
    return h(
      'label',
      { key: 'loss' },
      h('input', { type: 'checkbox', checked: this.acceptsLoss, disabled: this.isSent, onchange: onChange }),
      ` Accept that ${isSwitchover ? 'slots and unlogged rows' : 'writes'} which only the old primary has are lost`,
    );
  }

  get isSent() {
    return this.phase === 'sent' || this.phase === 'unknown';
  }

  confirmation() {
    /** @param {Event} e */
    const onInput = (e) => {
      this.typed = /** @type {HTMLInputElement} */ (e.target).value;
      this.draw();
    };
    const input = {
      name: 'confirm',
      autocomplete: 'off',
      spellcheck: 'false',
      readonly: this.isSent,
      oninput: onInput,
    };
    return h('label', { key: `confirm ${this.to}` }, 'Type ', h('b', null, this.to), ' to confirm ', h('input', input));
  }

  /** What the command waits for. Until writes are held, the operator may take it back. */
  progress() {
    if (state.link === 'lost')
      return h('p', { key: 'lost', class: 'mark bad', role: 'alert' }, unknownOutcome(this.command));
    const change = state.sample && openChange(state.sample, this.cluster);
    const cancel = h(
      'button',
      { type: 'button', onclick: () => act('cancel', { cluster: this.cluster }) },
      'Cancel the switchover',
    );
    return (
      change &&
      h(
        'p',
        { key: 'progress', role: 'status' },
        sentence(outcome(change)),
        ' ',
        change.state === 'preparing' && cancel,
      )
    );
  }

  content() {
    /** @param {SubmitEvent} e */
    const onSubmit = (e) => {
      e.preventDefault();
      if (this.isReady) this.run();
    };
    const label = this.phase === 'sent' ? 'Under way…' : this.command === 'switchover' ? 'Switch over' : 'Fail over';
    const options = this.candidates.map((o) => this.option(o));
    return [
      h(
        'form',
        { key: 'change', onsubmit: onSubmit },
        options.length > 0 &&
          h('fieldset', { key: 'to', disabled: this.isSent }, h('legend', null, 'New primary'), options),
        this.phase === 'planning' && h('p', { key: 'asking', role: 'status' }, 'Asking what would happen…'),
        this.error && h('p', { key: 'error', class: 'mark bad', role: 'alert' }, this.error),
        this.phase !== 'planning' && this.rest.map((line, i) => h('p', { key: `plan ${i}` }, sentence(line))),
        this.loss(),
        this.to && this.confirmation(),
        this.phase === 'sent' && this.progress(),
        buttons(
          this.isSent ? 'Close' : 'Cancel',
          h('button', { key: 'main', class: 'main', disabled: !this.isReady }, label),
        ),
      ),
    ];
  }

  draw() {
    this.dialog.draw(this.content());
  }
}

/** @type {Switchover | null} */
let latest = null;

/** @param {string} cluster */
export function openSwitchover(cluster) {
  const c = state.sample?.clusters.find((o) => o.cluster === cluster);
  latest = c ? new Switchover(c) : null;
  latest?.plan('');
}

export function draw() {
  latest?.draw();
}
