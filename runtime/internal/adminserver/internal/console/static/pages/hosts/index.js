// Hosts: the edge agents and their rollouts, and at #/hosts/NAME one of them.
import { get } from '../../lib/api.js';
import { h, render } from '../../lib/dom.js';
import { searchBox } from '../../lib/form.js';
import { ago, bytes, clip, compact, count, rate } from '../../lib/format.js';
import { severity } from '../../lib/health.js';
import { watch } from '../../lib/poll.js';
import { href } from '../../lib/router.js';
import { paged, table } from '../../lib/table.js';
import { emptyState, errorState, loading, notice, pageHeader, segmented, stats } from '../../lib/ui.js';
import { addHostButton } from './add.js';
import { hostBadge, isBehind, labelLinks, labelsOf, ledgerPanel, revisions, strandedOn } from './cells.js';
import { mountHost } from './host.js';
import { removedPanel } from './removed.js';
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
      pageHeader('Hosts', { summary: 'Edge agents that have joined this cluster', actions: addHostButton() }),
      errorState(error, poller.refresh),
      fleet?.unreachable?.length ? notice('warn', `No answer from ${fleet.unreachable.join(', ')}. Hosts that are connected there may show as offline.`) : null,
      refusals(fleet?.refused ?? []),
      !fleet ? !error && loading() : !fleet.hosts?.length ? firstSteps() : [headline(fleet), rolloutPanel(fleet.rollouts ?? []), ...hostList(page, fleet.hosts), ledgerPanel(fleet)],
      removedPanel(fleet?.removed));
  }

  page.onQuery(draw);
  draw();
}

function firstSteps() {
  return emptyState('No host has joined', 'A host runs the topologies that match its labels. "Add a host" has the commands to paste on it.');
}

/** @param {API.RefusedHost[]} refused */
function refusals(refused, most = 5) {
  return refused.length > 0 && notice('warn',
    refused.slice(0, most).map((host) => h('p', { class: 'break' }, `${host.name} at ${host.address} is refused: ${host.reason}`)),
    refused.length > most && h('p', null, `sluice fleet list names ${count(refused.length - most)} more.`));
}

/** @param {API.Fleet} fleet */
function headline({ totals, hosts, ledger }) {
  /** @param {(host: API.FleetHost) => number | undefined} figure */
  const sum = (figure) => (hosts ?? []).reduce((n, host) => n + (figure(host) ?? 0), 0);
  const letters = sum((host) => host.deadLetters);
  const stranded = sum(strandedOn);
  return stats([
    { label: 'Connected', value: `${count(totals.connected)} of ${count(totals.hosts)}` },
    { label: 'Failing', value: count(totals.failing), tone: totals.failing ? 'bad' : undefined },
    { label: 'Silent', value: count(totals.silent), tone: totals.silent ? 'bad' : undefined, hint: 'Not heard from for a minute' },
    totals.stopped > 0 && { label: 'Stopped', value: count(totals.stopped), hint: 'They have announced their stop' },
    totals.left > 0 && { label: 'Left', value: count(totals.left), hint: 'Gone for good' },
    { label: 'Received', value: rate(sum((host) => host.inRate)) },
    { label: 'Delivered', value: rate(sum((host) => host.outRate)) },
    { label: 'Unread', value: bytes(sum((host) => host.unreadBytes)), hint: 'In the files of their sources' },
    { label: 'Backlog', value: compact(ledger.held) },
    letters > 0 && { label: 'Dead letters', value: compact(letters), tone: 'warn' },
    stranded > 0 && { label: 'Stranded', value: compact(stranded), tone: 'warn', hint: 'Events that no sink is working on' },
  ]);
}

/** Every word must match: KEY=VALUE a whole label or revision, any other a part of a name, label, topology or version. @param {API.FleetHost} host @param {string[]} words */
function matches(host, words) {
  const texts = [host.name, host.version ?? '', ...labelsOf(host), ...(host.topologies ?? []).map((t) => `${t.name}=v${t.version}`)].map((text) => text.toLowerCase());
  return words.every((word) => texts.some((text) => (/=./.test(word) ? text === word : text.includes(word))));
}

/** @param {Page} page @param {API.FleetHost[]} hosts the worst first */
function hostList(page, hosts) {
  const anyLetters = hosts.some((host) => host.deadLetters);
  const anyStranded = hosts.some(strandedOn);
  const q = page.query.get('q') ?? '', only = filters.find((f) => f.id === page.query.get('only')) ?? filters[0], words = q.toLowerCase().split(/[\s,]+/);
  return [
    h('div', { class: 'toolbar', key: 'filters' },
      segmented('Show', filters, only.id, (id) => page.setQuery({ only: id, offset: '' })),
      searchBox('Filter by name, label or topology', q, (text) => page.setQuery({ q: text, offset: '' }))),
    table({
      ...paged(page, hosts.filter((host) => only.test(host) && matches(host, words)), 25, {
        name: (host) => host.name, state: (host) => -severity(host), version: (host) => host.version ?? '', rate: (host) => host.outRate,
        backlog: (host) => host.ledger.held, seen: (host) => -Date.parse(host.lastSeen ?? '1970'),
        unread: (host) => host.unreadBytes ?? 0, dead: (host) => host.deadLetters ?? 0, stranded: strandedOn,
      }),
      label: 'Hosts', key: (host) => host.name, empty: 'No host matches.',
      columns: [
        { label: 'Host', sort: 'name', class: 'nowrap', cell: (host) => h('a', { href: href(['hosts', host.name]) }, clip(host.name, 48)) },
        { label: 'State', sort: 'state', cell: (host) => [hostBadge(host), host.reason && h('div', { class: 'hosts-reason muted wide', title: host.reason }, clip(host.reason, 200))] },
        { label: 'Labels', wide: true, cell: (host) => labelLinks(host, 3) },
        { label: 'Topologies', wide: true, cell: (host) => revisions(host, 3) },
        { label: 'Version', sort: 'version', wide: true, class: 'nowrap', cell: (host) => h('span', { title: host.version }, clip(host.version ?? '–', 14)) },
        { label: 'Delivered', sort: 'rate', numeric: true, cell: (host) => rate(host.state === 'connected' ? host.outRate : undefined) },
        { label: 'Unread', sort: 'unread', numeric: true, wide: true, cell: (host) => bytes(host.lastSeen ? host.unreadBytes ?? 0 : undefined) },
        { label: 'Backlog', sort: 'backlog', numeric: true, cell: (host) => (host.lastSeen ? count(host.ledger.held) : 'unknown') },
        anyLetters && { label: 'Dead letters', sort: 'dead', numeric: true, wide: true, cell: (host) => count(host.deadLetters ?? 0) },
        anyStranded && { label: 'Stranded', sort: 'stranded', numeric: true, wide: true, cell: (host) => count(strandedOn(host)) },
        { label: 'Last seen', sort: 'seen', numeric: true, wide: true, cell: (host) => ago(host.lastSeen) },
      ],
    }),
  ];
}
