// Dead letters: the cluster's queues, and at #/dead-letters/NODE/AGENT/COMPONENT the letters of one.
import { get } from '../../lib/api.js';
import { h, render } from '../../lib/dom.js';
import { ago, bytes, count } from '../../lib/format.js';
import { watch } from '../../lib/poll.js';
import { href } from '../../lib/router.js';
import { sorted, table } from '../../lib/table.js';
import { badge, emptyState, errorState, loading, meter, notice, pageHeader, stats } from '../../lib/ui.js';
import { mountQueue } from './queue.js';

const pageSize = 100;

/** @param {import('../../lib/router.js').Page} page */
export function mount(page) {
  const [node, ...name] = page.path;
  if (name.length) return mountQueue(page, node, name.join('/'));
  const draw = () => render(page.root,
    pageHeader('Dead letters', { summary: 'Events that a sink could not deliver or an interceptor rejected' }),
    errorState(poller.error, poller.refresh),
    poller.data ? queues(page, poller.data) : !poller.error && loading());
  const poller = watch((signal) => get('/api/v1/dlq', {}, { signal }), { signal: page.signal, draw });
  page.onQuery(draw);
  draw();
}

/** @param {import('../../lib/router.js').Page} page @param {API.DeadLetterQueues} all */
function queues(page, all) {
  const list = all.queues ?? [], sort = page.query.get('sort') ?? '-letters', offset = Number(page.query.get('offset')) || 0;
  const sum = (/** @type {(q: API.DeadLetterQueue) => number} */ of) => list.reduce((n, q) => n + of(q), 0);
  const letters = sum((q) => q.letters), full = sum((q) => Number(q.full));
  const rows = sorted(list, sort, { name: (q) => q.name, node: (q) => q.node, letters: (q) => q.letters, bytes: (q) => q.bytes });
  return [
    Object.entries(all.unreachable ?? {}).map(([node, why]) => notice('warn', `The dead letters of ${node} are missing here: ${why}.`)),
    list.length > 0 && stats([
      { label: 'Letters', value: count(letters), tone: letters ? 'warn' : undefined },
      { label: 'Size', value: bytes(sum((q) => q.bytes)) },
      { label: 'Full queues', value: count(full), tone: full ? 'bad' : undefined },
    ]),
    table({
      label: 'Queues', rows: rows.slice(offset, offset + pageSize), key: (q) => `${q.node}/${q.name}`,
      sort, onSort: (by) => page.setQuery({ sort: by, offset: '' }),
      paging: { offset, limit: pageSize, total: rows.length, onPage: (at) => page.setQuery({ offset: at || '' }) },
      empty: emptyState('No dead letters', 'They wait here to be repaired and sent again. To make a sink give up on an event that keeps failing, set its deadLetter.afterFailures.'),
      columns: [
        { label: 'Queue', sort: 'name', cell: (q) => h('a', { href: href(['dead-letters', q.node, ...q.name.split('/')]) }, q.name) },
        { label: 'Node or host', sort: 'node', cell: (q) => q.node },
        { label: 'Category', wide: true, cell: (q) => q.category },
        { label: 'Letters', sort: 'letters', numeric: true, cell: (q) => count(q.letters) },
        { label: 'Size', sort: 'bytes', numeric: true, wide: true, cell: (q) => bytes(q.bytes) },
        { label: 'Limit', wide: true, class: 'nowrap', cell: (q) => (q.maxBytes ? [meter(q.bytes / q.maxBytes, 'Used'), ' ', bytes(q.maxBytes)] : 'none') },
        { label: 'Changed', wide: true, class: 'muted nowrap', cell: (q) => ago(q.modified) },
        { label: 'State', cell: state },
      ],
    }),
  ];
}

/** @param {API.DeadLetterQueue} q */
function state(q) {
  if (q.error) return badge('unreadable', 'bad', q.error);
  if (q.job?.state === 'running') return badge(`${q.job.action} running`, 'info');
  if (q.full) return badge(q.discards ? 'full: discards' : 'full: blocks', 'bad');
  return q.letters ? badge('waiting', 'warn') : badge('empty');
}
