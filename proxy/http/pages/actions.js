// Commands that change something: each asks for the token when it is needed, and says what came of it.

import { change, CLEAR_ADVICE, maySendToken, Refused, token } from './api.js';
import { askToken, askUser, tell } from './dialog.js';
import { h } from './dom.js';
import { sentence } from './format.js';
import { lookNow, state } from './state.js';

/** Resolves to the lines of the command's report, or to null without a token. @param {string} command @param {object} args @returns {Promise<string[] | null>} */
export async function attempt(command, args) {
  let why = 'Changing something needs the token.';
  if (!maySendToken) throw new Refused(403, 'Changing something needs the token', CLEAR_ADVICE);
  for (;;) {
    try {
      if (token()) return (await change(command, args)).map((row) => row.report);
    } catch (e) {
      const { status, message } = /** @type {Refused} */ (e);
      if (status !== 401 && status !== 403) throw e;
      why = status === 401 ? 'That was not the token.' : sentence(message);
    }
    if (!(await askToken(why))) return null;
  }
}

/** Where else to look, as a sentence with a blank before it; empty if there is no other member. */
export function otherMembers() {
  const others = state.sample?.members.filter((m) => !m.here && m.state !== 'left') ?? [];
  const names = [...new Set(others.map((m) => `${m.member} (${m.address})`))];
  return names.length ? ` Look at another member: ${names.join(', ')}.` : '';
}

/** For a command that was sent and never answered. @param {string} command */
export function unknownOutcome(command) {
  return `This tanist has stopped answering, so the outcome of the ${command} is unknown.${otherMembers()}`;
}

/** Why a command has not succeeded. @param {string} command @param {unknown} e */
export function failure(command, e) {
  if (!(e instanceof Refused)) return String(e);
  return e.status === 0 ? unknownOutcome(command) : e.message + (e.hint ? `. ${e.hint}` : '');
}

/** Runs a command. A report says more than “done”, such as what is left to do. @param {string} command @param {Record<string, any>} args */
export async function act(command, args) {
  try {
    const report = await attempt(command, args);
    if (report?.length) tell(`${command}: ${report.join('. ')}`, 'warn');
    else if (report) tell(`${command}: done`, 'ok');
  } catch (e) {
    tell(`${command}: ${failure('command', e)}`, 'bad');
  }
  lookNow();
}

/** Runs a command once the operator has read its effect. @param {string} title @param {string[]} effect @param {string} command @param {Record<string, any>} args */
export async function confirmAndAct(title, effect, command, args) {
  const paragraphs = effect.map((text) => h('p', null, text));
  if (await askUser(title, paragraphs, title.split(' ', 1)[0])) await act(command, args);
}
