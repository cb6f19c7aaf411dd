import { ApiError, get, post } from '../../lib/api.js';
import { confirmDialog } from '../../lib/dialog.js';
import { h, render } from '../../lib/dom.js';
import { searchBox } from '../../lib/form.js';
import { count, plural } from '../../lib/format.js';
import { poll } from '../../lib/poll.js';
import { href, navigate } from '../../lib/router.js';
import { needsAdmin } from '../../lib/session.js';
import { table } from '../../lib/table.js';
import { button, emptyState, errorState, loading, nodeChip, notice, pageHeader, stats, tabs, toast } from '../../lib/ui.js';
import { age, known, offset, shownName, stateBadge, topicLink } from './cells.js';
import { lagCharts } from './history.js';
import { openReset } from './reset.js';

const limit = 50;

/** @param {import('../../lib/router.js').Page} page @param {string} name */
export function mountGroup(page, name) {
  /** @type {API.GroupDetail | undefined} */
  let group;
  /** @type {API.LagHistory | undefined} */
  let history;
  /** @type {unknown} */
  let error;
  /** @type {unknown} */
  let historyError;
  const onMembers = () => page.query.get('tab') === 'members';
  const start = (/** @type {string} */ key) => Number(page.query.get(key)) || 0;
  /** @param {string} key @param {number} total */
  const paging = (key, total) => ({ offset: start(key), limit, total, onPage: (/** @type {number} */ to) => page.setQuery({ [key]: to || '' }) });

  function draw() {
    const gone = error instanceof ApiError && error.status === 404;
    render(page.root,
      pageHeader(shownName(name), { crumbs: [{ label: 'Groups', href: href('groups') }], summary: group && !gone && summary(group), actions: group && !gone && actions(group) }),
      gone ? emptyState('No such group', 'It was deleted, its offsets have expired, or no consumer has joined it yet.', h('a', { href: href('groups') }, 'See all groups'))
        : [errorState(error, poller.refresh), group ? body(group) : !error && loading()]);
  }

  /** @param {API.GroupDetail} g */
  function actions(g) {
    const inUse = g.memberCount ? `The group has ${plural(g.memberCount, 'member')}. Stop its consumers first.` : '';
    const share = g.type === 'share' ? 'A share group has no committed offsets.' : '';
    return [
      button('Reset offsets', () => openReset(g, poller.refresh), { disabled: needsAdmin() || share || inUse }),
      button('Delete', () => remove(name), { kind: 'danger', disabled: needsAdmin() || inUse }),
    ];
  }

  /** @param {API.GroupDetail} g */
  function body(g) {
    return [
      stats([
        { label: 'Lag', value: known(g.lag), hint: 'Records between the committed offsets and the ends of the partitions' },
        { label: 'Behind by', value: age(g.lagSeconds, g.lag), hint: 'Age of the oldest unread record' },
        { label: 'Members', value: count(g.memberCount) },
        { label: 'Coordinator', value: nodeChip(g.coordinator, g.coordinatorId) },
      ]),
      g.stalled && notice('warn', 'This group is stalled: it has lag and no members. Start its consumers, or delete it if it is no longer used.'),
      g.notReady && notice('warn', `The ${g.notReady}.`),
      g.warning && notice('warn', `This may be out of date: ${g.warning}.`),
      g.unknown > 0 && notice('warn', `The lag is unknown: ${plural(g.unknown, 'partition has', 'partitions have')} no leader. `, h('a', { href: href('nodes') }, 'Check the nodes.')),
      errorState(historyError), history && lagCharts(history),
      g.uncommitted > 0 && h('p', { class: 'muted' }, `The group has no committed offset in ${plural(g.uncommitted, 'partition')} with records. `,
        'They do not count as lag: where a consumer starts there depends on its auto.offset.reset.'),
      h('div', { class: 'groups-tabs' },
        tabs([{ id: 'partitions', label: `Partitions (${count(g.partitionCount)})` }, { id: 'members', label: `Members (${count(g.memberCount)})` }], page.query.get('tab')),
        searchBox('Filter by topic, client or host', page.query.get('q'), (q) => page.setQuery({ q, offset: '', memberOffset: '' }))),
      onMembers() ? memberTable(g) : partitionTable(g),
    ].flat();
  }

  /** @param {API.GroupDetail} g */
  function partitionTable(g) {
    const committed = g.type !== 'share';
    return table({
      label: 'Partitions', rows: g.partitions.items, key: (p) => `${p.topic}/${p.partition}`, rowClass: (p) => p.end === '-1' && 'warn',
      sort: page.query.get('sort') ?? 'topic', onSort: (sort) => page.setQuery({ sort, offset: '' }), paging: paging('offset', g.partitions.total),
      empty: g.partitionCount ? 'No partition matches.' : 'The group has no offsets and no assignment.',
      columns: [
        { label: 'Topic', sort: 'topic', cell: (p) => topicLink(p.topic) },
        { label: 'Partition', numeric: true, cell: (p) => p.partition },
        { label: committed ? 'Committed' : 'Start', numeric: true, wide: true, cell: (p) => offset(p.committed) },
        { label: 'End', numeric: true, wide: true, cell: (p) => offset(p.end) },
        { label: 'Lag', sort: 'lag', numeric: true, cell: (p) => (p.end === '-1' ? 'no leader' : known(p.lag)) },
        { label: 'Behind by', sort: 'seconds', numeric: true, cell: (p) => age(p.lagSeconds, p.lag) },
        committed && { label: 'Client', wide: true, class: 'break', cell: (p) => (p.member ? h('span', { title: p.member }, shownName(p.client ?? ''), h('span', { class: 'muted' }, ` ${p.host}`)) : h('span', { class: 'muted' }, 'unassigned')) },
      ],
    });
  }

  /** @param {API.GroupDetail} g */
  function memberTable(g) {
    return table({
      label: 'Members', rows: g.members.items, key: (m) => m.id, paging: paging('memberOffset', g.members.total),
      empty: g.memberCount ? 'No member matches.' : 'No consumer is in the group.',
      columns: [
        { label: 'Client', cell: (m) => [shownName(m.client), m.instance && h('span', { class: 'muted' }, ` instance ${shownName(m.instance)}`)] },
        { label: 'Host', cell: (m) => m.host },
        { label: 'Member ID', wide: true, class: 'break mono', cell: (m) => shownName(m.id) },
        { label: 'Assignment', class: 'break', cell: (m) => assignment(m.assigned ?? {}) },
      ],
    });
  }

  const poller = poll(async (signal) => {
    const query = { name, q: page.query.get('q'), sort: page.query.get('sort'), offset: start('offset'), memberOffset: start('memberOffset'), limit };
    group = await get('/api/v1/group', query, { signal });
    error = undefined;
    draw();
  }, { signal: page.signal, every: 3000, onError(e) { error = e; draw(); } });
  poll(async (signal) => {
    history = await get('/api/v1/group/lag', { name }, { signal });
    historyError = undefined;
    draw();
  }, { signal: page.signal, every: 7500, onError(e) { historyError = error ? undefined : e; draw(); } });
  page.onQuery(() => { draw(); poller.refresh(); });
  page.setTitle(shownName(name));
  draw();
}

/** @param {API.GroupDetail} g */
const summary = (g) => [stateBadge(g.state), ` ${g.type} group`, g.assignor && `, assignor ${shownName(g.assignor)}`];

/** @param {Record<string, number[] | null>} assigned */
function assignment(assigned) {
  const topics = Object.entries(assigned), shown = 10;
  if (!topics.length) return h('span', { class: 'muted' }, 'none');
  return [
    topics.slice(0, shown).map(([topic, partitions]) => h('div', { key: topic }, topicLink(topic), ` ${ranges(partitions ?? [])}`)),
    topics.length > shown && h('span', { class: 'muted' }, `and ${plural(topics.length - shown, 'more topic')}`),
  ];
}

/** 0–3, 7. @param {number[]} sorted */
function ranges(sorted) {
  return sorted.map((p, i) => {
    if (sorted[i - 1] !== p - 1) return `${i ? ', ' : ''}${p}`;
    return sorted[i + 1] === p + 1 ? '' : `–${p}`;
  }).join('');
}

/** @param {string} name */
async function remove(name) {
  const deleted = await confirmDialog({
    title: 'Delete group', confirm: 'Delete group',
    message: ['This deletes ', h('strong', { class: 'break' }, shownName(name)), ' with its committed offsets. A consumer that joins it later starts where its auto.offset.reset says.'],
    action: () => post('/api/v1/group/delete', { name }),
  });
  if (!deleted) return;
  toast(`Deleted ${shownName(name)}`, 'ok');
  navigate('groups');
}
