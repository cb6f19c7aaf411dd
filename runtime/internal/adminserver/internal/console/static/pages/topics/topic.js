import { ApiError, get } from '../../lib/api.js';
import { h, keep, render } from '../../lib/dom.js';
import { bytes, compact, count, duration, rate, unless } from '../../lib/format.js';
import { poll } from '../../lib/poll.js';
import { href } from '../../lib/router.js';
import { needsAdmin } from '../../lib/session.js';
import { table } from '../../lib/table.js';
import { badge, button, emptyState, errorState, loading, nodeChip, notice, pageHeader, stats, tabs } from '../../lib/ui.js';
import { deleteTopic, scaleTopic } from './changes.js';
import { clientLines } from './clients.js';
import { mountConfigs } from './configs.js';
import { mountHistory } from './history.js';
import { mountMessages } from './messages.js';
import { brokerName, health, offsetIn } from './parts.js';
import { produceRecord } from './produce.js';

/** @typedef {import('../../lib/router.js').Page} Page */
/**
 * What a tab with a state of its own gets. It returns what to call when the query changes.
 * @typedef {{page: Page, topic: string, root: HTMLElement, signal: AbortSignal, detail: () => API.TopicDetail}} TabContext
 */

const limit = 50;
const sections = [
  { id: 'messages', label: 'Messages' }, { id: 'partitions', label: 'Partitions' }, { id: 'configs', label: 'Configs' },
  { id: 'groups', label: 'Groups' }, { id: 'history', label: 'Last hour' }, { id: 'connect', label: 'Connect' },
];
/** @type {Record<string, (context: TabContext) => () => void>} */
const mounted = { messages: mountMessages, configs: mountConfigs, history: mountHistory };

/** @param {Page} page @param {string} topic */
export function mountTopic(page, topic) {
  /** @type {API.TopicDetail | undefined} */
  let detail;
  /** @type {unknown} */
  let error;
  /** @type {{id: string, root: HTMLElement, ended: AbortController, onQuery: () => void} | undefined} */
  let open;
  const crumbs = [{ label: 'Topics', href: href('topics') }];
  const tab = () => sections.find((s) => s.id === page.query.get('tab'))?.id ?? 'messages';

  /** @param {string} id @param {API.TopicDetail} d */
  function content(id, d) {
    if (open?.id !== id) closeTab();
    if (id === 'partitions') return partitions(page, d);
    if (id === 'groups') return groups(d);
    if (id === 'connect') return clientLines(d);
    if (!open) {
      const root = h('div', { class: 'stack' }), ended = new AbortController();
      open = { id, root, ended, onQuery: mounted[id]({ page, topic, root, signal: AbortSignal.any([page.signal, ended.signal]), detail: () => detail ?? d }) };
    }
    return keep(open.root);
  }

  function closeTab() {
    open?.ended.abort();
    open = undefined;
  }

  function draw() {
    if (error instanceof ApiError && error.status === 404) {
      closeTab();
      render(page.root, pageHeader(topic, { crumbs }), emptyState('No such topic', 'It may have been deleted.', h('a', { href: href('topics') }, 'See all topics')));
    } else if (!detail) {
      render(page.root, pageHeader(topic, { crumbs }), error ? errorState(error, poller.refresh) : loading());
    } else {
      const t = detail.topic;
      render(page.root,
        pageHeader(topic, { crumbs, summary: health(t), actions: actions(detail, poller.refresh) }),
        errorState(error, poller.refresh),
        t.reason && notice(t.health === 'error' ? 'bad' : 'warn', t.reason),
        h('div', { class: tab() !== 'partitions' && 'wide' }, stats([
          { label: 'Partitions', value: count(t.partitions) }, { label: 'Replicas', value: t.replicas },
          { label: 'Records', value: compact(unless(t.sizeUnknown, t.records)), hint: 'Offsets from start to end: compacted records and transaction markers count' },
          { label: isTiered(t) ? 'Local' : 'Size', value: bytes(unless(t.sizeUnknown, t.bytes)), hint: 'Of one replica' },
          ...isTiered(t) ? [{ label: 'Tiered', value: bytes(t.tieredBytes ?? 0) }, { label: 'Upload lag', value: bytes(t.uploadLagBytes ?? 0), hint: 'Not yet in the tier' }] : [],
          { label: 'Written', value: rate(t.rate) }, { label: 'Throughput', value: `${bytes(t.byteRate)}/s` },
        ])),
        tabs(sections, tab()), content(tab(), detail));
    }
  }

  const poller = poll(async (signal) => {
    detail = await get('/api/v1/topic', { topic, offset: offsetIn(page), limit: tab() === 'partitions' ? limit : 1 }, { signal });
    error = undefined;
    draw();
  }, { signal: page.signal, onError: (e) => { error = e; draw(); } });
  page.onQuery(() => {
    if (open?.id === tab()) open.onQuery();
    if (tab() === 'partitions') poller.refresh();
    else draw();
  });
  page.setTitle(topic);
  draw();
}

/** @param {API.TopicDetail} detail @param {() => void} refresh */
function actions(detail, refresh) {
  const disabled = needsAdmin() || (detail.topic.internal ? 'The cluster manages this topic itself.' : '');
  return [
    button('Produce', () => produceRecord(detail.topic), { disabled }),
    button('Scale', () => scaleTopic(detail).then(refresh), { disabled }),
    button('Delete', () => deleteTopic(detail.topic), { kind: 'danger', disabled }),
  ];
}

/** @param {Page} page @param {API.TopicDetail} detail */
function partitions(page, detail) {
  /** @param {number} id */
  const name = (id) => brokerName(detail.brokers ?? [], id);
  /** @param {string} offset */
  const exact = (offset) => (offset.startsWith('-') ? count(undefined) : count(BigInt(offset)));
  /** @param {API.TopicPartition} p */
  const replicas = (p) => h('span', { class: 'row' },
    p.replicas?.map((id) => (p.inSync?.includes(id) ? nodeChip(name(id), id) : badge(`${name(id)} out of sync`, 'warn'))),
    p.thirdVoter && badge(`${name(p.replicas?.at(-1) ?? -1)} is the third voter`, 'neutral', 'A full copy that keeps the partition available while one of its two replicas is down'),
    p.target && badge(`moving to ${p.target.map(name).join(', ')}`, 'info'));
  return table({
    label: 'Partitions', rows: detail.partitions, key: (p) => p.index, rowClass: (p) => p.leader < 0 && 'bad',
    paging: { offset: offsetIn(page), limit, total: detail.topic.partitions, onPage: (offset) => page.setQuery({ offset: offset || '' }) },
    columns: [
      { label: 'Partition', class: 'nowrap', cell: (p) => h('a', { href: href(['topics', detail.topic.name], { partition: p.index }), 'aria-label': `Messages of partition ${p.index}` }, p.index) },
      { label: 'Leader', cell: (p) => (p.leader < 0 ? badge('none', 'bad') : nodeChip(name(p.leader), p.leader)) },
      { label: 'Replicas in sync', cell: replicas },
      { label: 'Epoch', numeric: true, wide: true, cell: (p) => count(p.leaderEpoch < 0 ? undefined : p.leaderEpoch) },
      { label: 'Start', numeric: true, wide: true, cell: (p) => exact(p.start) },
      { label: 'End', numeric: true, cell: (p) => exact(p.end) },
      { label: isTiered(detail.topic) ? 'Local' : 'Size', numeric: true, cell: (p) => bytes(unless(p.end === '-1', p.bytes)) },
      ...isTiered(detail.topic) ? tierColumns : [],
      { label: 'Written', numeric: true, wide: true, cell: (p) => rate(p.rate) },
    ],
  });
}

/** @param {API.TopicDetail} detail */
function groups(detail) {
  const more = detail.topic.groups - (detail.groups?.length ?? 0);
  return [table({
    label: 'Groups', rows: detail.groups, key: (g) => g.name,
    empty: emptyState('No group reads this topic', 'A group appears here once it subscribes or commits an offset.'),
    columns: [
      { label: 'Group', cell: (g) => h('a', { href: href(['groups', g.name]) }, g.name) },
      { label: 'State', cell: (g) => (g.stalled ? badge('Stalled', 'warn', g.reason) : g.state) },
      { label: 'Members', numeric: true, wide: true, cell: (g) => count(g.members) },
      { label: 'Lag in all its topics', numeric: true, cell: (g) => count(unless(g.lagUnknown, g.lag)) },
      { label: 'Behind by', numeric: true, wide: true, cell: (g) => duration(unless(g.lagUnknown, g.lagSeconds)) },
    ],
  }), more > 0 && h('p', { class: 'muted' }, `${count(more)} more are on the `, h('a', { href: href('groups', { q: detail.topic.name }) }, 'Groups page'), '.')];
}

/** @param {API.TopicState} topic */
function isTiered(topic) {
  return Boolean(topic.tieredBytes ?? topic.uploadLagBytes);
}

const tierColumns = [
  { label: 'Tiered', numeric: true, cell: (/** @type {API.TopicPartition} */ p) => bytes(p.tieredBytes ?? 0) },
  { label: 'Upload lag', numeric: true, wide: true, cell: (/** @type {API.TopicPartition} */ p) => bytes(p.uploadLagBytes ?? 0) },
];
