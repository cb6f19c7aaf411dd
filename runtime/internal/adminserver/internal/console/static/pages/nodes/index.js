// The Nodes page: every node with its disk and its share of the partitions, and the moves between them.
import { inBanner } from '../../faults.js';
import { get } from '../../lib/api.js';
import { h, render } from '../../lib/dom.js';
import { bytes, count, duration, percent, plural, rate } from '../../lib/format.js';
import { poll } from '../../lib/poll.js';
import { href } from '../../lib/router.js';
import { sorted, table } from '../../lib/table.js';
import { badge, errorState, loading, meter, nodeChip, nodeColor, notice, pageHeader, panel, stats } from '../../lib/ui.js';
import { balanceButton, drainButton } from './actions.js';
import { space } from './disks.js';
import { mountNode } from './node.js';

/** @param {import('../../lib/router.js').Page} page */
export function mount(page) {
  if (page.path.length) return mountNode(page, page.path[0]);
  /** @type {API.Overview | undefined} */
  let overview;
  /** @type {unknown} */
  let error;

  function draw() {
    const o = overview, nodes = o?.nodes ?? [];
    render(page.root,
      pageHeader('Nodes', {
        summary: o && (o.cluster ? `cluster ${o.cluster}, seen from ${o.node}` : 'an agent without a broker'),
        actions: nodes.length > 1 && balanceButton(nodes, poller.refresh),
      }),
      errorState(error, poller.refresh),
      !o ? !error && loading() : [
        failures(o),
        o.cluster && headline(o, nodes),
        nodeTable(page, o, poller.refresh),
        nodes.length > 1 && [leadership(o, nodes), moves(o, nodes)],
      ]);
  }

  const poller = poll(async (signal) => {
    overview = await get('/api/v1/overview', { limit: 0, merge: true }, { signal });
    error = undefined;
    draw();
  }, { signal: page.signal, every: 1000, onError: (e) => { error = e; draw(); } });
  page.onQuery(draw);
  draw();
}

/** Those of nodes and of the cluster; agents' failures are on the Flow page. @param {API.Overview} o */
function failures(o) {
  const list = (o.failures ?? []).filter((f) => (f.subject === 'cluster' || f.subject.startsWith('node:')) && !inBanner(f));
  return list.length > 0 && h('div', { class: 'nodes-failures', key: 'failures' }, list.slice(0, 20).map((f) =>
    notice(f.health === 'error' ? 'bad' : 'warn', f.path && h('strong', null, f.path === 'node' ? `${f.node}: ` : `${f.node} ${f.path}: `), f.reason)));
}

/** @param {API.Overview} o @param {API.NodeState[]} nodes */
function headline({ totals, controller }, nodes) {
  const up = nodes.filter((n) => n.up).length;
  return stats([
    { label: 'Nodes up', value: `${up} of ${nodes.length}`, tone: up < nodes.length ? 'bad' : undefined },
    { label: 'Controller', value: controller ?? 'none', tone: controller ? undefined : 'bad' },
    { label: 'Partitions', value: count(nodes.reduce((sum, n) => sum + n.leaders, totals.offline)), hint: 'Including those of internal topics' },
    { label: 'Without leader', value: count(totals.offline), tone: totals.offline ? 'bad' : undefined },
    { label: 'Under-replicated', value: count(totals.underReplicated), tone: totals.underReplicated ? 'warn' : undefined },
    { label: 'Moving', value: count(totals.moves), tone: totals.moves ? 'info' : undefined },
  ]);
}

/** @param {API.NodeState} n */
function state(n) {
  const word = !n.up ? badge('down', 'bad', n.reason)
    : !n.reporting ? badge('not answering', 'warn', n.reason)
      : n.state === 'fenced' ? badge('fenced', 'bad', n.reason)
        : n.health === 'error' ? badge('failing', 'bad', n.reason)
          : badge('up', n.health === 'ok' ? 'ok' : 'warn', n.reason);
  return h('span', { class: 'nodes-state' }, word,
    n.controller && badge('controller', 'info'),
    n.leaving ? badge('leaving', 'warn') : n.state === 'draining' && badge('draining', 'warn'),
    n.controllerOnly && badge('no replicas', 'neutral', 'A controller-only node'));
}

/** @param {API.NodeState} n */
const used = (n) => (n.diskTotal ? 1 - n.diskFree / n.diskTotal : 0);

/** @param {import('../../lib/router.js').Page} page @param {API.Overview} o @param {() => void} changed */
function nodeTable(page, o, changed) {
  const sort = page.query.get('sort'), broker = Boolean(o.cluster), nodes = o.nodes ?? [];
  /** A cell that only the node itself can fill. @param {(n: API.NodeState) => string} cell @returns {(n: API.NodeState) => string} */
  const reported = (cell) => (n) => (n.reporting ? cell(n) : '–');
  return table({
    label: 'Nodes', key: (n) => n.id, sort, onSort: (by) => page.setQuery({ sort: by }),
    rows: sorted(nodes, sort ?? 'name', {
      name: (n) => n.name, leaders: (n) => n.leaders, replicas: (n) => n.replicas, data: (n) => n.replicaBytes, rate: (n) => n.rate, disk: used,
    }),
    rowClass: (n) => (n.health === 'error' ? 'bad' : !n.reporting && 'warn'),
    columns: [
      {
        label: 'Node', sort: 'name', class: 'nowrap', cell: (n) => [
          h('a', { href: href(['nodes', n.name]), title: 'Show its disks and its last hour' }, nodeChip(n.name, n.number)),
          broker && h('div', { class: 'muted nodes-address wide' }, [`id ${n.number}`, n.kafka, n.rack && `rack ${n.rack}`].filter(Boolean).join(' · ')),
        ],
      },
      { label: 'State', cell: state },
      broker && { label: 'Leaders', sort: 'leaders', numeric: true, class: 'nodes-leaders', cell: (n) => count(n.leaders) },
      broker && { label: 'Replicas', sort: 'replicas', numeric: true, wide: true, cell: (n) => count(n.replicas) },
      broker && { label: 'Data', sort: 'data', numeric: true, wide: true, cell: reported((n) => bytes(n.replicaBytes)) },
      { label: 'Disk', sort: 'disk', cell: (n) => space(n.diskFree, n.diskTotal) },
      broker && { label: 'Writes', sort: 'rate', numeric: true, wide: true, cell: reported((n) => rate(n.rate)) },
      broker && { label: 'Clients', numeric: true, wide: true, cell: reported((n) => count(n.connections)) },
      { label: 'Agents', numeric: true, wide: broker, cell: reported((n) => count(n.agents)) },
      { label: 'Version', wide: broker, class: 'nodes-version', cell: reported((n) => n.version ?? '–') },
      { label: 'Uptime', numeric: true, wide: true, cell: reported((n) => duration(Math.round((Date.parse(o.at) - Date.parse(n.started ?? '')) / 1000))) },
      nodes.length > 1 && { label: 'Actions', hideLabel: true, wide: true, class: 'num', cell: (n) => drainButton(n, changed) },
    ],
  });
}

/** One bar for all partitions, by the node that leads them. @param {API.Overview} o @param {API.NodeState[]} nodes */
function leadership(o, nodes) {
  const parts = [...nodes.map((n) => ({ name: n.name, id: n.number, leads: n.leaders })), { name: 'no leader', id: -1, leads: o.totals.offline }];
  const shown = parts.filter((p) => p.leads > 0);
  return panel('Leadership', null, shown.length === 0 ? h('p', { class: 'muted' }, 'There are no partitions yet.') : [
    h('div', { class: 'nodes-bar', role: 'img', 'aria-label': `Partitions by leader: ${shown.map((p) => `${p.name} ${p.leads}`).join(', ')}` },
      parts.map((p) => h('i', { key: p.id, class: !p.leads && 'none', style: { 'flex-grow': p.leads, background: nodeColor(p.id) } }))),
    h('div', { class: 'nodes-legend' }, parts.filter((p) => p.id >= 0 || p.leads > 0).map((p) =>
      h('span', { key: p.id }, nodeChip(p.name, p.id), ' ', h('span', { class: 'muted' }, plural(p.leads, 'partition'))))),
  ]);
}

/** @param {API.Overview} o @param {API.NodeState[]} nodes */
function moves(o, nodes) {
  const list = o.moves ?? [];
  /** @param {number[] | null} ids */
  const replicas = (ids) => h('span', { class: 'row' }, (ids ?? []).map((id) => nodeChip(nodes.find((n) => n.number === id)?.name ?? String(id), id)));
  return panel('Moves in progress', { actions: list.length < o.totals.moves && h('span', { class: 'muted' }, `the first ${list.length} of ${count(o.totals.moves)}`) }, table({
    label: 'Moves in progress', rows: list, key: (m) => `${m.topic}/${m.partition}`,
    empty: 'No partition is moving. A move appears here with its progress after Balance or sluice cluster move.',
    columns: [
      { label: 'Partition', cell: (m) => [h('a', { href: href(['topics', m.topic]) }, m.topic), `-${m.partition}`] },
      { label: 'From', wide: true, cell: (m) => replicas(m.from) },
      { label: 'To', cell: (m) => replicas(m.to) },
      { label: 'Size', numeric: true, wide: true, cell: (m) => bytes(m.bytes) },
      { label: 'Copied', cell: (m) => h('span', { class: 'nodes-disk' }, meter(m.progress, 'Copied', 'info'), percent(m.progress)) },
    ],
  }));
}
