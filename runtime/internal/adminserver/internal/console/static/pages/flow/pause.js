// Pauses and resumes the instances of a component.
import { post } from '../../lib/api.js';
import { formDialog } from '../../lib/dialog.js';
import { h, render } from '../../lib/dom.js';
import { checkbox } from '../../lib/form.js';
import { count, plural } from '../../lib/format.js';
import { needsAdmin } from '../../lib/session.js';
import { button, messageOf, notice } from '../../lib/ui.js';

const requestsMax = 4; // at once; a browser has six connections, and the page goes on polling

/** @type {Record<string, string>} */
const effects = {
  source: 'It stops reading, and tells its senders to retry.',
  channel: 'Its sinks stop delivering. Events collect in the channel, and once that is full its sources are blocked.',
  sink: 'It stops delivering, with any other sinks of its group. Events collect in its channel, and once that is full the sources are blocked.',
};

/** Tries every node, and then throws if any failed. @param {string[]} nodes @param {(node: string) => Promise<unknown>} send @param {HTMLElement} progress */
async function sendToAll(nodes, send, progress) {
  /** @type {string[]} */
  const failures = [];
  const queue = nodes.values(), many = nodes.length > 1;
  let done = 0;
  await Promise.all(Array.from({ length: requestsMax }, async () => {
    for (const node of queue) {
      await send(node).catch((error) => failures.push(`${node}: ${messageOf(error)}`));
      render(progress, many && `Sent to ${count(++done)} of ${count(nodes.length)}.`);
    }
  }));
  if (failures.length) throw new Error(`${many ? `Not done on ${count(failures.length)} of ${count(nodes.length)}. ` : ''}${failures[0]}`);
}

/** @param {import('./component.js').Target} target @param {API.ComponentInstance[]} instances @param {string} missing who does not answer @param {() => void} changed */
export function pauseButtons({ category, name, path }, instances, missing, changed) {
  /** @param {'pause' | 'resume'} verb @param {string} label @param {string} effect */
  function action(verb, label, effect) {
    const nodes = instances.map((i) => i.node); // all of them: a host's report may be out of date
    function ask() {
      const progress = h('p', { class: 'muted', role: 'status' }), consent = h('div', { hidden: true }, checkbox('Accept that events could be lost', { name: 'acceptLoss' }));
      /** @param {string} node @param {string} [acceptLoss] */
      const send = (node, acceptLoss) => post(`/api/v1/component/${verb}`, { path, ...(acceptLoss && { acceptLoss: true }) }, { query: { node } }).catch((error) => {
        if (error.status === 409) consent.hidden = false;
        throw error;
      });
      return formDialog({
        title: `${label} ${category} ${name} on ${nodes.length > 1 ? plural(nodes.length, 'instance') : nodes[0]}`, submit: label, danger: verb === 'pause',
        fields: [h('p', null, effect), missing && notice('warn', `This does not reach ${missing}. Repeat it when they are back.`), consent, progress],
        onSubmit: ({ acceptLoss }) => sendToAll(nodes, (node) => send(node, acceptLoss), progress).finally(changed),
      });
    }
    return instances.some((i) => Boolean(i.paused) === (verb === 'resume')) && button(label, ask, { disabled: needsAdmin(), kind: verb === 'resume' ? 'primary' : undefined });
  }
  return [
    action('pause', 'Pause', `${effects[category]} It stays paused through restarts and deployments.`),
    action('resume', 'Resume', 'It continues where it stopped.'),
  ];
}
