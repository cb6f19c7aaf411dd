// A table of a topic's records, for the message browser and the tail drawer.
import { bytesOf, hex, indented, isJSON, textOf, visible } from './bytes.js';
import { h } from './dom.js';
import { bytes, clip, dateTime, plural, time } from './format.js';
import { badge, notice } from './ui.js';

/** @typedef {import('./dom.js').Child} Child */
/** @typedef {API.Record | {gap: Child, id: string}} Row a gap says what is not shown between two records */

const lineMax = 400;

/** The beginning of a key or a value. @param {API.RecordBytes} data @param {string} [view] */
export function preview(data, view) {
  if (!data.size) return h('span', { class: 'muted' }, 'empty');
  if (view === 'json' && isJSON(data)) return h('pre', null, indented(data.text ?? ''), data.truncated && '…');
  const asHex = view === 'hex' || (data.base64 && view !== 'text');
  const text = asHex ? hex(bytesOf(data).subarray(0, lineMax / 2)) : textOf(data).replaceAll('\n', '\\n');
  return h('span', { class: 'records-text' }, (data.schema || data.base64) && [data.schema ? schemaBadge(data.schema) : badge('binary'), ' '], clip(text, lineMax));
}

/** @param {API.Decoding} schema */
export function schemaBadge({ id, error }) {
  return h('span', { title: error }, badge(`schema ${id}`, error ? 'warn' : 'neutral'));
}

/** @param {API.Decoding | null} [schema] */
export function schemaNotice(schema) {
  return schema && (schema.error
    ? notice('warn', `Not decoded with schema ${schema.id}: ${schema.error}`)
    : notice('info', `Decoded with schema ${schema.id}. Download has the stored bytes.`));
}

/** Today's records need no date. @param {number} timestamp */
function when(timestamp) {
  return new Date(timestamp).toDateString() === new Date().toDateString() ? time(timestamp, { ms: true }) : dateTime(timestamp);
}

/** @param {API.Record} record */
export const recordId = (record) => `${record.partition}:${record.offset}`;

/**
 * `link` leads to a record's details. `onTouch` is called when the user turns to the rows, which should then hold still.
 * @param {{rows: Row[], link: (record: API.Record) => string, view?: string, selected?: string | null, onTouch?: () => void, footer?: Child}} options
 */
export function recordTable({ rows, link, view, selected, onTouch, footer }) {
  /** @param {API.Record} r */
  function row(r) {
    const headers = (r.headers?.length ?? 0) + (r.moreHeaders ?? 0);
    return h('tr', { key: recordId(r), class: ['records-row', recordId(r) === selected && 'selected'], onclick: openRow },
      h('td', { class: 'records-time muted nowrap' }, when(r.timestamp)),
      h('td', { class: 'records-place nowrap' },
        h('a', { href: link(r), title: `Partition ${r.partition}, offset ${r.offset}` }, h('span', { class: 'muted' }, `${r.partition} / `), r.offset)),
      h('td', { class: 'records-key mono' }, r.key ? preview(r.key, view === 'hex' ? view : undefined) : h('span', { class: 'muted' }, 'null')),
      h('td', { class: 'records-value mono' }, r.value ? preview(r.value, view) : badge('tombstone', 'warn', 'The value is null')),
      h('td', { class: 'records-size num muted' },
        headers > 0 && [badge(plural(headers, 'header'), 'neutral', r.headers?.map((x) => visible(x.key)).join(', ')), ' '], r.value && bytes(r.value.size)));
  }
  return h('div', { class: 'table records' },
    h('table', { 'aria-label': 'Records' },
      h('thead', null, h('tr', null, ['Time', 'Partition / offset', 'Key', 'Value', 'Size'].map((label) => h('th', { scope: 'col', class: label === 'Size' && 'num' }, label)))),
      h('tbody', { onpointerdown: onTouch, onfocusin: onTouch },
        rows.map((r) => ('gap' in r ? h('tr', { key: r.id, class: 'records-gap' }, h('td', { colspan: 5 }, r.gap)) : row(r))))),
    footer);
}

/** A click anywhere in a row follows its link, unless it selected text. @param {MouseEvent} event */
function openRow(event) {
  if (/** @type {Element} */ (event.target).closest('a') || !getSelection()?.isCollapsed) return;
  /** @type {Element} */ (event.currentTarget).querySelector('a')?.click();
}

/** What a tail and a search keep of their failures. */
export class Scan {
  /** @type {unknown} of the last request */
  error;
  unreadable = 0;
  /** Why the first record was unreadable. */
  problem = '';

  /** @param {API.RecordPage} page */
  countUnreadable(page) {
    this.unreadable += page.unreadable ?? 0;
    this.problem ||= page.problem ?? '';
  }
}

/** What a scan could not read. @param {Pick<API.RecordPage, 'unavailable' | 'unreadable' | 'problem'>} scan */
export function scanWarnings({ unavailable = [], unreadable, problem }) {
  const names = unavailable.slice(0, 10).map((p) => p.partition).join(', ') + (unavailable.length > 10 ? ` and ${unavailable.length - 10} more` : '');
  return [
    unavailable.length > 0 && notice('warn', `Records of partition${unavailable.length > 1 ? 's' : ''} ${names} are missing here: ${unavailable[0].reason}.`),
    unreadable ? notice('warn', `${plural(unreadable, 'record')} left out, because the filter or the decoder failed. The first: ${visible(problem ?? '')}`) : null,
  ];
}
