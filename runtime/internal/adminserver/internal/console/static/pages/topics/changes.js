// The dialogs that create, scale and delete a topic.
import { post } from '../../lib/api.js';
import { confirmDialog, formDialog } from '../../lib/dialog.js';
import { h } from '../../lib/dom.js';
import { textArea, textField } from '../../lib/form.js';
import { bytes, plural } from '../../lib/format.js';
import { navigate } from '../../lib/router.js';
import { toast } from '../../lib/ui.js';

/** Reads lines of NAME=VALUE. @param {string} text @param {string} what names the field in an error @returns {[string, string][]} */
export function pairs(text, what) {
  return text.split(/\r?\n/).flatMap((line, i) => {
    if (!line.trim()) return [];
    const at = line.indexOf('=');
    if (at < 1) throw new Error(`Line ${i + 1} of ${what} is not NAME=VALUE.`);
    return [/** @type {[string, string]} */ ([line.slice(0, at).trim(), line.slice(at + 1)])];
  });
}

/** @param {number} brokers */
export function createTopic(brokers) {
  return formDialog({
    title: 'Create a topic', submit: 'Create',
    fields: [
      textField('Name', { name: 'topic', required: true, maxlength: 249 }, 'Letters, digits, dots, underscores and hyphens.'),
      textField('Partitions', { name: 'partitions', type: 'number', min: 1, max: 1_000_000, placeholder: 'The cluster’s default' }, 'A group reads with at most one consumer for each.'),
      textField('Replicas', { name: 'replicas', type: 'number', min: 1, max: brokers, placeholder: 'The cluster’s default' }, `The cluster has ${plural(brokers, 'node')}.`),
      textArea('Configs', { name: 'configs', rows: 3, placeholder: 'retention.ms=86400000\ncleanup.policy=compact' }, 'Optional, one on each line.'),
    ],
    async onSubmit(values) {
      const topic = values.topic.trim();
      await post('/api/v1/topic/create', {
        topic, partitions: Number(values.partitions), replicas: Number(values.replicas), configs: Object.fromEntries(pairs(values.configs, 'the configs')),
      });
      toast(`Created ${topic}`, 'ok');
      navigate(['topics', topic]);
    },
  });
}

/** @param {API.TopicDetail} detail */
export function scaleTopic({ topic, ordered, brokers }) {
  let { partitions } = topic;
  const nodes = brokers?.length ?? 1;
  return formDialog({
    title: `Scale ${topic.name}`, submit: 'Scale',
    fields: [
      textField('Partitions', { name: 'partitions', type: 'number', required: true, min: ordered ? 1 : partitions, max: 1_000_000, value: partitions },
        ordered ? `A multiple or a divisor of ${partitions}: this topic keeps each key in order. Stop its producers before you remove partitions.`
          : 'Partitions cannot be removed again. Keys may move to the new ones, so a group may read a key’s records out of order.'),
      textField('Replicas', { name: 'replicas', type: 'number', required: true, min: 1, max: Math.max(nodes, topic.replicas), value: topic.replicas },
        `The cluster has ${plural(nodes, 'node')}. New replicas copy ${topic.sizeUnknown ? 'the whole topic' : bytes(topic.bytes)} each, in the background. Writes need a majority: 3 replicas survive the loss of a node, 2 do not.`),
    ],
    async onSubmit(values) {
      const wanted = Number(values.partitions), replicas = Number(values.replicas);
      if (wanted !== partitions) {
        await post('/api/v1/scale/partitions', { topic: topic.name, partitions: wanted });
        toast(wanted < partitions ? `${topic.name} shrinks to ${plural(wanted, 'partition')} once its groups have read the others` : `${topic.name} has ${plural(wanted, 'partition')}`, 'ok');
        partitions = wanted; // the dialog stays open if the next step fails
      }
      if (replicas !== topic.replicas) {
        await post('/api/v1/scale/replicas', { topic: topic.name, replicas });
        toast(`${topic.name} is moving to ${plural(replicas, 'replica')}`, 'ok');
      }
    },
  });
}

/** @param {API.TopicState} topic */
export function deleteTopic(topic) {
  return confirmDialog({
    title: `Delete ${topic.name}`, confirm: 'Delete topic', typed: topic.name,
    message: h('div', { class: 'stack' },
      h('p', null, `This deletes ${contentOf(topic)} in ${plural(topic.partitions, 'partition')}, and cannot be undone.`),
      topic.groups > 0 && h('p', null, `${plural(topic.groups, 'group')} will lose the offsets in it.`),
      topic.rate > 0 && h('p', null, 'It is being written to. A producer may create it again, if the cluster creates topics on demand.')),
    async action() {
      await post('/api/v1/topic/delete', { topic: topic.name });
      toast(`Deleted ${topic.name}`, 'ok');
      navigate('topics');
    },
  });
}

/** @param {API.TopicState} topic */
function contentOf(topic) {
  if (topic.sizeUnknown) return 'an unknown number of records';
  return `${plural(topic.records, 'record')} (${bytes(topic.bytes)}${topic.tieredBytes ? `, and ${bytes(topic.tieredBytes)} in the tier` : ''})`;
}
