// One actor in full, with the buttons that restart and kill it.
import { post } from '../../lib/api.js';
import { confirmDialog } from '../../lib/dialog.js';
import { h } from '../../lib/dom.js';
import { bytes, count, dateTime, duration, rate } from '../../lib/format.js';
import { needsAdmin } from '../../lib/session.js';
import { badge, button, facts, notice, panel, toast } from '../../lib/ui.js';

/** @type {Record<string, import('../../lib/ui.js').Tone>} */
const tones = { RUNNING: 'ok', BACKOFF: 'bad', FAILED: 'bad', STARTING: 'info', STOPPING: 'warn' };

/** @param {string} state @param {string} [reason] */
export const stateBadge = (state, reason) => badge(state.toLowerCase(), tones[state], reason);

/** @param {API.ActorPage} data @param {string} path @param {{close: () => void, changed: () => void}} on */
export function details(data, path, { close, changed }) {
  const a = data.selected, options = { key: 'details', actions: button('×', close, { kind: 'quiet', small: true, label: 'Close the details' }) };
  if (!a) return panel(path, options, h('p', { class: 'muted' }, `${data.node} has no such actor. It may have ended, or moved to another node.`));
  const disabled = needsAdmin() || (data.allowChaos ? '' : `${data.node} was started without --allow-chaos.`);
  const after = a.client ? 'Its connection is closed, and the client reconnects.' : 'Its children restart with it, and it resumes from what it has stored.';

  /** @param {'Restart' | 'Kill'} verb @param {string} effect */
  const action = (verb, effect) => button(verb, () => confirmDialog({
    title: `${verb} ${a.path} on ${data.node}`, message: `${effect} ${after}`, confirm: verb,
    async action() {
      await post(verb === 'Kill' ? '/api/v1/actor/kill' : '/api/v1/actor/restart', { name: a.path }, { query: { node: data.node } });
      toast(`${verb === 'Kill' ? 'Killed' : 'Restarted'} ${a.path}`);
      changed();
    },
  }), { kind: verb === 'Kill' ? 'danger' : undefined, disabled });

  return panel(a.path, options,
    facts([
      ['State', [stateBadge(a.state), ' ', h('span', { class: 'muted', title: dateTime(a.since) }, `for ${duration(Math.max(0, Math.round((Date.now() - Date.parse(a.since)) / 1000)))}`)]],
      a.reason && a.reason !== a.failure ? ['Reason', a.reason] : null,
      a.retryAt ? ['Next attempt', `in ${duration(Math.max(0, Date.parse(a.retryAt) - Date.now()) / 1000)}`] : null,
      ['Kind', a.kind],
      ['Restarts', count(a.restarts)],
      ['Mailbox', count(a.mailbox)],
      ['Messages', `${count(a.messages)} in ${duration(a.busySeconds)}`],
      ...clientFacts(a.client),
    ]),
    a.failure && notice(a.state === 'RUNNING' ? 'warn' : 'bad', h('strong', null, a.failedAt ? `Last failure, ${dateTime(a.failedAt)}` : 'Last failure'), h('pre', null, a.failure)),
    a.stack && h('pre', { class: 'actors-stack', tabindex: 0, role: 'group', 'aria-label': 'Stack trace' }, a.stack),
    h('div', { class: 'row' }, action('Restart', 'The actor stops and starts again.'), action('Kill', 'The actor fails as after a panic, and its supervisor reacts.')),
    disabled && h('p', { class: 'muted' }, disabled));
}

/** @param {API.ActorClient | null | undefined} c @returns {[string, string][]} */
function clientFacts(c) {
  if (!c) return [];
  return [
    ['Client', c.id || '–'],
    ['Address', c.peer],
    ['Topics', `${(c.topics ?? []).join(', ') || '–'}${c.moreTopics ? ' and more' : ''}`],
    ['Records', `${count(c.records)}, ${rate(c.recordsPerSecond)}`],
    ['Bytes', `${bytes(c.bytes)}, ${bytes(c.bytesPerSecond)}/s`],
  ];
}
