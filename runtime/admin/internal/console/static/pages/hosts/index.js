// Hosts: the edge agents and their rollouts, and at #/hosts/NAME one of them.
import { get } from '../../lib/api.js';
import { h, render } from '../../lib/dom.js';
import { searchBox } from '../../lib/form.js';
import { ago, clip, compact, count, rate } from '../../lib/format.js';
import { severity } from '../../lib/health.js';
import { watch } from '../../lib/poll.js';
import { href } from '../../lib/router.js';
import { paged, table } from '../../lib/table.js';
import { emptyState, errorState, loading, notice, pageHeader, segmented, snippet, stats } from '../../lib/ui.js';
import { hostBadge, isBehind, labelLinks, labelsOf, ledgerPanel, revisions } from './cells.js';
import { mountHost } from './host.js';
import { rolloutPanel } from './rollouts.js';

/** @typedef {import('../../lib/router.js').Page} Page */

/** @type {{id: string, label: string, test: (host: API.FleetHost) => boolean}[]} */
const filters = [
  { id: '', label: 'All', test: () => true },
  { id: 'failing', label: 'Unhealthy', test: (host) => host.health !== 'ok' },
  { id: 'offline', label: 'Offline', test: (host) => host.state !== 'connected' },
  { id: 'behind', label: 'Updating', test: (host) => (host.topologies ?? []).some(isBehind) },
];

/** @param {Page} page */
export function mount(page) {
  if (page.path.length) return mountHost(page, page.path[0]);
  const poller = watch((signal) => get('/api/v1/fleet', {}, { signal }), { signal: page.signal, draw });

  function draw() {
    const { data: fleet, error } = poller;
    render(page.root,
      pageHeader('Hosts', { summary: 'Edge agents that have joined this cluster' }),
      errorState(error, poller.refresh),
      fleet?.unreachable?.length ? notice('warn', `No answer from ${fleet.unreachable.join(', ')}. Hosts that are connected there may show as offline.`) : null,
      !fleet ? !error && loading() : !fleet.hosts?.length ? firstSteps() : [headline(fleet), rolloutPanel(fleet.rollouts ?? []), ...hostList(page, fleet.hosts), ledgerPanel(fleet)]);
  }

  page.onQuery(draw);
  draw();
}

function firstSteps() {
  return emptyState('No host has joined', 'Start the nodes with --fleet ADDRESS, create a token, and start an agent on each host:',
    snippet('sluice fleet token create > token\nsluice agent --join ADDRESS --token-file token --label role=web'));
}

/** @param {API.Fleet} fleet */
function headline({ totals, hosts, ledger }) {
  /** @param {'inRate' | 'outRate'} figure */
  const sum = (figure) => (hosts ?? []).reduce((n, host) => n + host[figure], 0);
  return stats([
    { label: 'Connected', value: `${count(totals.connected)} of ${count(totals.hosts)}` },
    { label: 'Failing', value: count(totals.failing), tone: totals.failing ? 'bad' : undefined },
    { label: 'Silent', value: count(totals.silent), tone: totals.silent ? 'bad' : undefined, hint: 'Not heard from for a minute' },
    { label: 'Received', value: rate(sum('inRate')) }, { label: 'Delivered', value: rate(sum('outRate')) }, { label: 'Backlog', value: compact(ledger.held) },
  ]);
}

/** Every word must match: KEY=VALUE a whole label or revision, any other a part of a name, label, topology or version. @param {API.FleetHost} host @param {string[]} words */
function matches(host, words) {
  const texts = [host.name, host.version ?? '', ...labelsOf(host), ...(host.topologies ?? []).map((t) => `${t.name}=v${t.version}`)].map((text) => text.toLowerCase());
  return words.every((word) => texts.some((text) => (/=./.test(word) ? text === word : text.includes(word))));
}

/** @param {Page} page @param {API.FleetHost[]} hosts the worst first */
function hostList(page, hosts) {
  const q = page.query.get('q') ?? '', only = filters.find((f) => f.id === page.query.get('only')) ?? filters[0], words = q.toLowerCase().split(/[\s,]+/);
  return [
    h('div', { class: 'toolbar', key: 'filters' },
      segmented('Show', filters, only.id, (id) => page.setQuery({ only: id, offset: '' })),
      searchBox('Filter by name, label or topology', q, (text) => page.setQuery({ q: text, offset: '' }))),
    table({
      ...paged(page, hosts.filter((host) => only.test(host) && matches(host, words)), 25, {
        name: (host) => host.name, state: (host) => -severity(host), version: (host) => host.version ?? '', rate: (host) => host.outRate,
        backlog: (host) => host.ledger.held, seen: (host) => -Date.parse(host.lastSeen ?? '1970'),
      }),
      label: 'Hosts', key: (host) => host.name, empty: 'No host matches.',
      columns: [
        { label: 'Host', sort: 'name', class: 'nowrap', cell: (host) => h('a', { href: href(['hosts', host.name]) }, clip(host.name, 48)) },
        { label: 'State', sort: 'state', cell: (host) => [hostBadge(host), host.reason && h('div', { class: 'hosts-reason muted wide', title: host.reason }, clip(host.reason, 200))] },
        { label: 'Labels', wide: true, cell: (host) => labelLinks(host, 3) },
        { label: 'Topologies', wide: true, cell: (host) => revisions(host, 3) },
        { label: 'Version', sort: 'version', wide: true, class: 'nowrap', cell: (host) => h('span', { title: host.version }, clip(host.version ?? '–', 14)) },
        { label: 'Delivered', sort: 'rate', numeric: true, cell: (host) => rate(host.state === 'connected' ? host.outRate : undefined) },
        { label: 'Backlog', sort: 'backlog', numeric: true, cell: (host) => (host.lastSeen ? count(host.ledger.held) : 'unknown') },
        { label: 'Last seen', sort: 'seen', numeric: true, wide: true, cell: (host) => ago(host.lastSeen) },
      ],
    }),
  ];
}
