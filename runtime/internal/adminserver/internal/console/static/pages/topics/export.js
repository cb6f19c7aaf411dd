import { request, save } from '../../lib/api.js';
import { formDialog } from '../../lib/dialog.js';
import { h } from '../../lib/dom.js';
import { selectField, textField } from '../../lib/form.js';
import { bytes, count, plural } from '../../lib/format.js';
import { toast } from '../../lib/ui.js';

const pageMax = 10_000;
/** The file is put together in the browser's memory. */
const fileMax = 256 * 2 ** 20;

/** Asks how many of the records that `query` selects to save. @param {string} topic @param {import('../../lib/api.js').Query} query */
export async function exportRecords(topic, query) {
  const closed = new AbortController();
  const progress = h('p', { class: 'muted', role: 'status' });
  await formDialog({
    title: 'Export records', submit: 'Export',
    fields: [
      h('p', null, `Whole records that match the search, ${query.direction === 'newer' ? 'oldest first from' : 'newest first from'} ${query.direction ? 'where this page begins' : 'the end of the topic'}.`),
      selectField('Format', [{ value: 'jsonl', label: 'JSON lines' }, { value: 'csv', label: 'CSV' }], { name: 'format' },
        'Binary data is in base64. In CSV, text that a spreadsheet would take for a formula gets a leading apostrophe.'),
      textField('Records, at most', { name: 'limit', type: 'number', required: true, min: 1, max: 1_000_000, value: 1000 }, `A file ends at about ${bytes(fileMax)}.`),
      progress,
    ],
    async onSubmit({ format, limit }) {
      const parts = [];
      let records = 0, size = 0, unreadable = 0, place = {};
      for (let remaining = 1; remaining > 0 && records < Number(limit) && size < fileMax;) {
        const response = await request('GET', '/api/v1/records/export', {
          query: { ...query, ...place, format, limit: Math.min(pageMax, Number(limit) - records) }, signal: closed.signal, timeout: 90_000,
        });
        const header = (/** @type {string} */ name) => response.headers.get(`Sluice-${name}`);
        const data = new Uint8Array(await response.arrayBuffer());
        parts.push(format === 'csv' && parts.length ? data.subarray(data.indexOf(0x0a) + 1) : data); // each page has the column names
        size += data.length;
        records += Number(header('Records'));
        unreadable += Number(header('Unreadable'));
        remaining = Number(header('Remaining'));
        place = { cursor: header('Cursor'), offset: '', time: '' };
        progress.textContent = `${plural(records, 'record')}, ${bytes(size)}; ${count(remaining)} offsets not yet scanned`;
      }
      if (!records) throw new Error('No record matches, so there is nothing to save.');
      save(`${topic}.${format}`, new Blob(parts));
      const notes = [size >= fileMax && 'the file is full', unreadable > 0 && `${count(unreadable)} left out because the filter or the decoder failed`].filter(Boolean);
      toast([`Exported ${plural(records, 'record')}`, ...notes].join('; '), notes.length ? 'warn' : 'ok');
    },
  });
  closed.abort();
}
