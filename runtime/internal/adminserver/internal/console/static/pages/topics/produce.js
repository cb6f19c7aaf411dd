import { post } from '../../lib/api.js';
import { hexToBase64 } from '../../lib/bytes.js';
import { formDialog } from '../../lib/dialog.js';
import { h } from '../../lib/dom.js';
import { selectField, textArea, textField } from '../../lib/form.js';
import { toast } from '../../lib/ui.js';
import { pairs } from './changes.js';

/** @type {Record<string, (text: string, schema: {subject: string, message: string}) => API.Input<API.NewRecordBytes> | undefined>} */
const encoders = {
  text: (text) => ({ text }),
  json(text) {
    try {
      JSON.parse(text);
    } catch (error) {
      throw new Error(`The value is not JSON: ${/** @type {Error} */ (error).message}.`, { cause: error });
    }
    return { text };
  },
  schema: (text, schema) => ({ text, ...schema }),
  hex: (text) => ({ base64: hexToBase64(text) }),
  null(text) {
    if (text) throw new Error('A tombstone has no value. Clear it, or choose another format.');
    return undefined;
  },
};

/** @param {API.TopicState} topic */
export function produceRecord(topic) {
  return formDialog({
    title: `Produce a record to ${topic.name}`, submit: 'Produce', wide: true,
    fields: [
      h('div', { class: 'columns' },
        textField('Key', { name: 'key', class: 'mono', placeholder: 'null' }),
        textField('Partition', { name: 'partition', type: 'number', min: 0, max: topic.partitions - 1, placeholder: 'Chosen by the key' })),
      textArea('Value', { name: 'value', rows: 7 }),
      selectField('Value format', [
        { value: 'text', label: 'Text' }, { value: 'json', label: 'JSON, checked before it is sent' }, { value: 'hex', label: 'Hex' }, { value: 'null', label: 'Null (a tombstone)' },
        { value: 'schema', label: 'JSON, encoded with a schema' },
      ], { name: 'format' }),
      h('details', null, h('summary', null, 'Subjects to encode with'), h('div', { class: 'columns' },
        textField('For the value', { name: 'subject', class: 'mono', placeholder: `${topic.name}-value` }),
        textField('Its Protobuf message', { name: 'message', class: 'mono', placeholder: 'The first' }),
        textField('For the key, as JSON', { name: 'keySubject', class: 'mono', placeholder: 'None: the key is text' }))),
      textArea('Headers', { name: 'headers', rows: 2, placeholder: 'source=console' }, 'Optional, NAME=VALUE on each line.'),
    ],
    async onSubmit({ key, partition, value, format, headers, subject, message, keySubject }) {
      /** @type {API.ProducedRecord} */
      const stored = await post('/api/v1/record/produce', {
        topic: topic.name, partition: partition ? Number(partition) : undefined, key: key ? { text: key, subject: keySubject } : undefined,
        value: encoders[format](value, { subject: subject || `${topic.name}-value`, message }),
        headers: pairs(headers, 'the headers').map(([name, text]) => ({ key: name, value: { text } })),
      });
      toast(`Stored in partition ${stored.partition} at offset ${stored.offset}`, 'ok');
    },
  });
}
