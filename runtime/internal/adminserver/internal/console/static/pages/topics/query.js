// The message browser's form, and how its URL becomes a request.
import { h, valueOf } from '../../lib/dom.js';
import { formValues, selectField, textField } from '../../lib/form.js';
import { dateTime } from '../../lib/format.js';

/** The node reads at most so many partitions at once. */
const partitionsMax = 1000;

const starts = [
  { value: '', label: 'Live' }, { value: 'newest', label: 'Newest' }, { value: 'oldest', label: 'Oldest' },
  { value: 'time', label: 'A time' }, { value: 'offset', label: 'An offset' },
];

/** @param {URLSearchParams} url */
export const oldestFirst = (url) => ['oldest', 'time', 'offset'].includes(url.get('from') ?? '');

/** @param {URLSearchParams} url @param {number} partitions */
const partitionIn = (url, partitions) => url.get('partition') ?? (partitions > partitionsMax ? `0-${partitionsMax - 1}` : '');

/**
 * The query of GET /api/v1/records. That of a live tail has no direction.
 * @param {string} topic @param {URLSearchParams} url @param {number} partitions @returns {import('../../lib/api.js').Query}
 */
export function recordsQuery(topic, url, partitions) {
  const from = url.get('from'), cursor = url.get('cursor');
  const query = { topic, partition: partitionIn(url, partitions), text: url.get('text'), filter: url.get('filter'), isolation: url.get('isolation') };
  if (!from) return query;
  if (cursor) return { ...query, cursor, direction: url.get('dir') ?? 'older' };
  return { ...query, direction: oldestFirst(url) ? 'newer' : 'older', time: from === 'time' && url.get('at'), offset: from === 'offset' && url.get('at') };
}

/** @param {import('../../lib/router.js').Page} page @param {number} partitions @param {() => void} reload for a search that changes nothing */
export function queryForm(page, partitions, reload) {
  const url = page.query, from = url.get('from') ?? '', at = url.get('at') ?? '';

  /** @param {Event} event @param {Record<string, string>} [changes] */
  function apply(event, changes) {
    event.preventDefault();
    const values = formValues(/** @type {HTMLFormElement} */ (/** @type {Element} */ (event.currentTarget).closest('form')));
    const time = values.time && new Date(values.time).toISOString();
    const next = {
      from: values.from, at: time || values.offset || '', partition: values.partition.trim(), text: values.text, filter: values.filter.trim(),
      isolation: values.isolation, cursor: '', dir: '', ...changes,
    };
    if (Object.entries(next).every(([name, value]) => value === (url.get(name) ?? ''))) reload();
    else page.setQuery(next, { push: true });
  }

  /** @param {Event} event */
  const startChanged = (event) => apply(event, { at: { time: new Date(Math.floor(Date.now() / 1000 - 900) * 1000).toISOString(), offset: '0' }[valueOf(event)] ?? '' });

  return h('form', { class: 'toolbar topics-query', role: 'search', 'aria-label': 'Records', onsubmit: apply },
    selectField('Start at', starts, { name: 'from', value: from, onchange: startChanged }),
    from === 'time' && textField('Local time', { name: 'time', type: 'datetime-local', step: 1, required: true, max: '9999-12-31T23:59', value: dateTime(at).replace(' ', 'T').replace('–', '') }),
    from === 'offset' && textField('Offset', { name: 'offset', inputmode: 'numeric', pattern: '\\d+', size: 10, required: true, value: at }),
    textField('Partition', { name: 'partition', size: 7, placeholder: 'All', title: `A number up to ${partitions - 1}, or a range such as 0-9`, value: partitionIn(url, partitions) }),
    textField('Contains', { name: 'text', placeholder: 'Text in key, value or headers', value: url.get('text') ?? '' }),
    textField('Filter', {
      name: 'filter', class: 'mono', placeholder: 'json.amount > 100 && headers.host == "web1"', value: url.get('filter') ?? '',
      title: 'An expression over key, value, json, headers, partition, offset and timestamp',
    }),
    selectField('Read', [{ value: '', label: 'Committed' }, { value: 'uncommitted', label: 'Uncommitted' }], { name: 'isolation', value: url.get('isolation') ?? '', onchange: apply }),
    h('button', { type: 'submit', class: 'button' }, 'Search'));
}
