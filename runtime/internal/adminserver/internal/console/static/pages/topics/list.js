import { ApiError, get } from '../../lib/api.js';
import { h, render } from '../../lib/dom.js';
import { checkbox, searchBox } from '../../lib/form.js';
import { bytes, compact, count, plural, rate, unless } from '../../lib/format.js';
import { watch } from '../../lib/poll.js';
import { href } from '../../lib/router.js';
import { needsAdmin } from '../../lib/session.js';
import { table } from '../../lib/table.js';
import { button, emptyState, errorState, loading, pageHeader, snippet } from '../../lib/ui.js';
import { createTopic } from './changes.js';
import { health, leaderLanes, offsetIn } from './parts.js';

const limit = 50;

/** @param {import('../../lib/router.js').Page} page */
export function mountList(page) {
  const query = () => ({ q: page.query.get('q'), sort: page.query.get('sort'), internal: page.query.has('internal'), offset: offsetIn(page), limit });
  const create = () => button('Create topic', () => createTopic(poller.data?.brokers?.length ?? 1), { kind: 'primary', disabled: needsAdmin() });

  /** @param {API.TopicList} shown */
  function topics(shown) {
    const search = page.query.get('q');
    return table({
      label: 'Topics', rows: shown.items, key: (t) => t.name, rowClass: (t) => t.offline > 0 && 'bad',
      sort: page.query.get('sort') ?? 'name', onSort: (sort) => page.setQuery({ sort, offset: '' }),
      paging: { offset: offsetIn(page), limit, total: shown.total, onPage: (offset) => page.setQuery({ offset: offset || '' }) },
      empty: search || shown.total ? emptyState('No topic matches', 'Filter by a part of the name, or include the internal topics.')
        : emptyState('No topics yet', 'Create one here or in a terminal, or name one in a Kafka sink of a topology.', snippet('sluice topic create orders --partitions 6')),
      columns: [
        { label: 'Topic', sort: 'name', cell: (t) => h('a', { href: href(['topics', t.name]) }, t.name) },
        { label: 'Health', sort: 'health', cell: health },
        { label: 'Leaders', wide: true, cell: (t) => leaderLanes(t, shown.brokers ?? []) },
        { label: 'Partitions', sort: 'partitions', numeric: true, wide: true, cell: (t) => count(t.partitions) },
        { label: 'Replicas', sort: 'replicas', numeric: true, wide: true, cell: (t) => t.replicas },
        { label: 'Records', sort: 'records', numeric: true, wide: true, cell: (t) => compact(unless(t.sizeUnknown, t.records)) },
        { label: 'Size', sort: 'bytes', numeric: true, cell: (t) => bytes(unless(t.sizeUnknown, t.bytes)) + (t.tieredBytes ? ` (${bytes(t.tieredBytes)} tiered)` : '') },
        { label: 'Written', sort: 'rate', numeric: true, cell: (t) => h('span', { class: !t.rate && 'muted' }, rate(t.rate)) },
        { label: 'Groups', sort: 'groups', numeric: true, wide: true, cell: (t) => h('span', { class: !t.groups && 'muted' }, count(t.groups)) },
      ],
    });
  }

  function draw() {
    const { data: list, error } = poller;
    if (error instanceof ApiError && error.status === 404) {
      render(page.root, pageHeader('Topics'), emptyState('This node serves no topics', 'It runs only agents. Start it with --kafka, or use sluice serve.'));
      return;
    }
    const totals = list?.totals;
    render(page.root,
      pageHeader('Topics', {
        summary: totals && `${plural(totals.topics, 'topic')} · ${plural(totals.partitions, 'partition')} · ${bytes(unless(totals.sizeUnknown, totals.bytes))}`,
        actions: [
          checkbox('Internal', { checked: page.query.has('internal'), onchange: () => page.setQuery({ internal: !page.query.has('internal'), offset: '' }) }),
          searchBox('Filter by name', page.query.get('q'), (q) => page.setQuery({ q, offset: '' })),
          create(),
        ],
      }),
      errorState(error, poller.refresh),
      list ? topics(list) : !error && loading());
  }

  const poller = watch((signal) => get('/api/v1/topics', query(), { signal }), { signal: page.signal, draw });
  page.onQuery(poller.refresh);
  draw();
}
