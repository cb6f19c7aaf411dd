// The drawer with one record.
import { aborted, download, get } from '../../lib/api.js';
import { bytesOf, hexDump, indented, isJSON, textOf, visible } from '../../lib/bytes.js';
import { openDrawer } from '../../lib/dialog.js';
import { h, render } from '../../lib/dom.js';
import { bytes, count, dateTime, plural } from '../../lib/format.js';
import { preview, schemaNotice } from '../../lib/records.js';
import { button, copyButton, errorState, facts, loading, notice, panel, segmented } from '../../lib/ui.js';

/** A dump is five times as long as its bytes. */
const hexMax = 32 * 1024;
const views = [{ id: 'text', label: 'Text' }, { id: 'json', label: 'JSON' }, { id: 'hex', label: 'Hex' }];

/** @param {{topic: string, partition: string, offset: string, isolation: string | null}} place @param {string | null} view of the value */
export function openRecord(place, view) {
  const drawer = openDrawer(`Partition ${place.partition}, offset ${place.offset}`, loading());
  /** @type {Record<string, string | null>} */
  const chosen = { value: view };

  /** @param {API.Record} record @param {'key' | 'value'} part @param {string} title */
  function section(record, part, title) {
    const data = record[part];
    if (!data) return panel(title, null, h('p', { class: 'muted' }, part === 'key' ? 'Null.' : 'Null: a tombstone. Compaction deletes the earlier records with this key.'));
    if (!data.size) return panel(title, null, h('p', { class: 'muted' }, 'Empty.'));
    const as = chosen[part] || (data.base64 ? 'hex' : isJSON(data) ? 'json' : 'text');
    const asJSON = as === 'json' && isJSON(data), received = bytesOf(data);
    const shown = as === 'hex' ? received.subarray(0, hexMax) : received;
    const name = `${place.topic}-${place.partition}-${place.offset}-${part}.${data.base64 || data.schema ? 'bin' : 'txt'}`;
    return panel([title, ' ', h('span', { class: 'muted' }, bytes(data.size))], {
      key: part,
      actions: [
        segmented(`Show the ${part} as`, views, as, (id) => { chosen[part] = id; draw(record); }),
        data.text && !data.truncated && copyButton(data.text),
        button('Download', () => download(name, '/api/v1/record/download', { ...place, part }), { small: true, label: `Download the ${part}` }),
      ],
    },
    schemaNotice(data.schema),
    shown.length < data.size && notice('info', `These are the first ${bytes(shown.length)} of ${plural(data.size, 'byte')}. Download has all of them.`),
    as === 'json' && !asJSON && notice('warn', 'This is no JSON object or array, so it is shown as text.'),
    h('pre', { class: ['topics-bytes', as === 'hex' && 'hex'], tabindex: 0, role: 'group', 'aria-label': title },
      as === 'hex' ? hexDump(shown) : asJSON ? indented(data.text ?? '') : textOf(data)));
  }

  /** @param {API.Record} record */
  function draw(record) {
    const headers = record.headers ?? [];
    render(drawer.body,
      facts([
        ['Topic', place.topic], ['Time', [dateTime(record.timestamp, { ms: true }), ' ', h('span', { class: 'muted' }, record.timestamp)]],
        ['Batch', `${record.compression ?? 'uncompressed'}${record.transactional ? ', in a transaction' : ''}`],
      ]),
      section(record, 'key', 'Key'), section(record, 'value', 'Value'),
      headers.length > 0 && panel('Headers', null,
        facts(headers.map(({ key, value }) => [visible(key), headerValue(value)])),
        record.moreHeaders && h('p', { class: 'muted' }, `${count(record.moreHeaders)} more are not shown.`)));
  }

  get('/api/v1/record', place, { signal: drawer.signal }).then(draw, (error) => aborted(error) || render(drawer.body, errorState(error)));
  return drawer;
}

/** @param {API.RecordBytes | null} value */
function headerValue(value) {
  if (!value) return h('span', { class: 'muted' }, 'null');
  return h('span', { class: 'mono' }, value.text ? textOf(value) : preview(value), value.truncated && h('span', { class: 'muted' }, `… (${bytes(value.size)})`));
}
