// The dialogs that start a redrive or a purge.
import { get, post } from '../../lib/api.js';
import { confirmDialog, formDialog } from '../../lib/dialog.js';
import { h } from '../../lib/dom.js';
import { checkbox, textField } from '../../lib/form.js';
import { plural } from '../../lib/format.js';

/** @typedef {{ids?: string[], where?: string, code?: string}} Selection */

/** @param {Selection} selection */
const isAll = ({ ids, where, code }) => !ids && !where && !code;

/** @param {'redrive' | 'purge'} action @param {API.DeadLetterQueue} queue @param {Selection} selection @param {object} [options] @returns {Promise<API.DeadLetterJob>} */
async function start(action, queue, selection, options) {
  const job = await post(`/api/v1/dlq/${action}`, { queue: queue.name, ...selection, all: isAll(selection), ...options }, { query: { node: queue.node } });
  if (job.error) throw new Error(job.error);
  return job;
}

/** Says how many letters are selected, which for a filter takes a dry run. @param {API.DeadLetterQueue} queue @param {Selection} selection */
async function describe(queue, selection) {
  if (selection.ids || isAll(selection)) return plural(selection.ids?.length ?? queue.letters, 'letter');
  let job = await start('purge', queue, selection, { dryRun: true });
  while (job.state === 'running') {
    await new Promise((resolve) => { setTimeout(resolve, 500); });
    job = await get('/api/v1/dlq/job', { node: queue.node, id: job.id });
  }
  if (job.error) throw new Error(job.error);
  return plural(job.done, 'matching letter');
}

/** @param {API.DeadLetterQueue} queue @param {Selection} selection */
export async function redrive(queue, selection) {
  const isSource = queue.category === 'source';
  return formDialog({
    title: `Redrive ${await describe(queue, selection)}`, submit: 'Redrive',
    fields: [
      h('p', null, isSource ? `The events go through the remaining interceptors of source ${queue.component}.` : `The events go into the channel of sink ${queue.component}.`,
        ' A letter leaves the queue once its event is durable or delivered, and comes back if it fails again.'),
      textField('Letters per second', { name: 'rate', type: 'number', min: 0.01, step: 'any', placeholder: 'no limit' }),
      textField('Into a topic instead', { name: 'topic' }, isSource && 'A topic gets the events as they are, without any interceptor.'),
      isSource && checkbox('Let events bypass their masking, as those for a topic do', { name: 'unredacted' }),
    ],
    onSubmit: ({ rate, topic, unredacted }) => start('redrive', queue, selection, { rate: Number(rate), topic: topic.trim(), unredacted: Boolean(unredacted) }),
  });
}

/** @param {API.DeadLetterQueue} queue @param {Selection} selection */
export async function purge(queue, selection) {
  const letters = await describe(queue, selection);
  return confirmDialog({
    title: `Purge ${letters}`, confirm: 'Purge', typed: selection.ids ? undefined : queue.name,
    message: `This deletes ${letters} of ${queue.name} on ${queue.node} for good${selection.ids ? '' : ', and any such that arrive until you confirm'}.`,
    action: () => start('purge', queue, selection),
  });
}
