// One host: what the cluster knows of it, and while it is connected its components.
import { get, post } from '../../lib/api.js';
import { confirmDialog } from '../../lib/dialog.js';
import { h, render } from '../../lib/dom.js';
import { ago, bytes, compact, count, dateTime, percent, plural, rate } from '../../lib/format.js';
import { componentBadge, componentHref, severity, toneOf } from '../../lib/health.js';
import { watch } from '../../lib/poll.js';
import { href, navigate } from '../../lib/router.js';
import { needsAdmin } from '../../lib/session.js';
import { table } from '../../lib/table.js';
import { button, emptyState, errorState, facts, loading, notice, pageHeader, panel, stats } from '../../lib/ui.js';
import { hostBadge, labelLinks, ledgerPanel, revisions, strandedOn } from './cells.js';

/** @param {import('../../lib/router.js').Page} page @param {string} name */
export function mountHost(page, name) {
  /** @type {API.FleetHost | null | undefined} null if there is none */
  let host;
  const poller = watch(async (signal) => {
    host = (await get('/api/v1/fleet', { name }, { signal })).hosts?.[0] ?? null;
    draw(); // the host itself may be slow
    return host?.state === 'connected' ? get('/api/v1/overview', { node: name, limit: 0 }, { signal }) : undefined;
  }, { signal: page.signal, draw });

  function draw() {
    const { data: overview, error } = poller;
    render(page.root,
      pageHeader(name, { crumbs: [{ label: 'Hosts', href: href('hosts') }], summary: host && hostBadge(host), actions: host && actions(host) }),
      errorState(error, poller.refresh),
      host === null ? emptyState('No such host', 'It may have been removed.') : !host ? !error && loading() : [
        problems(host), host.lastSeen && figures(host), overview && components(name, overview), host.lastSeen && ledgerPanel(host), about(host),
      ]);
  }

  page.setTitle(name);
  draw();
}

/** @param {API.FleetHost} host */
function actions({ name, state, ledger, lastSeen, deadLetters }) {
  async function remove() {
    const holds = lastSeen ? ledger.held > 0 && ` It holds ${plural(ledger.held, 'undelivered event')}.` : ' No running node has heard from it, so it may hold events.';
    const message = ['Its credentials stop working, and it needs a token to join again.', holds, deadLetters ? ` It has ${plural(deadLetters, 'dead letter')}.` : ''];
    if (await confirmDialog({ title: `Remove ${name}`, confirm: 'Remove', typed: name, message, action: () => post('/api/v1/fleet/remove', { name }) })) navigate('hosts');
  }
  return [
    state === 'connected' && h('a', { class: 'button', href: href('actors', { node: name }) }, 'Actors'),
    button('Remove', remove, { kind: 'danger', disabled: needsAdmin() }),
  ];
}

/** Its reason is only the worst of them, or why it is offline. @param {API.FleetHost} host */
function problems(host) {
  const all = new Set([host.reason, ...(host.state === 'connected' && host.problems || []).map((p) => `${p.path}: ${p.reason}`)]);
  return host.reason && notice(toneOf(host), [...all].map((text) => h('p', { class: 'break' }, text)));
}

/** @param {API.FleetHost} host */
function figures(host) {
  const { state, inRate, outRate, ledger, lastSeen, deadLetters = 0, unreadBytes = 0, diskUsed } = host;
  const stranded = strandedOn(host);
  const known = state === 'connected'; // it goes on without the cluster
  return stats([
    { label: 'Received', value: rate(known ? inRate : undefined) }, { label: 'Delivered', value: rate(known ? outRate : undefined) },
    { label: 'Unread', value: bytes(unreadBytes), hint: 'In the files of its sources' },
    { label: 'Backlog', value: compact(ledger.held) },
    { label: 'Dead letters', value: compact(deadLetters), tone: deadLetters ? 'warn' : undefined, hint: 'That wait in its queues' },
    stranded > 0 && { label: 'Stranded', value: compact(stranded), tone: 'warn', hint: 'Events that no sink is working on' },
    { label: 'Disk used', value: percent(diskUsed), tone: (diskUsed ?? 0) > 0.9 ? 'warn' : undefined },
    { label: 'Unaccounted', value: count(ledger.unaccounted), tone: ledger.unaccounted ? 'bad' : undefined }, { label: 'Last seen', value: ago(lastSeen) },
  ]);
}

/** @param {string} name @param {API.Overview} overview the host's own */
function components(name, { agents }) {
  const rows = (agents ?? []).flatMap((agent) => (agent.components ?? []).map((c) => ({ ...c, agent }))).sort((a, b) => severity(b) - severity(a));
  return panel('Components', null, table({
    label: 'Components', rows, key: (c) => c.id, empty: 'It runs no agent.',
    columns: [
      { label: 'Component', cell: (c) => h('a', { href: componentHref(c.agent.topology, c.path, name) }, `${c.agent.name}/${c.name}`) },
      { label: 'Type', wide: true, cell: (c) => [c.category, h('span', { class: 'muted' }, ` ${c.kind}`)] },
      { label: 'State', cell: (c) => componentBadge(c) },
      { label: 'Rate', numeric: true, cell: (c) => rate(c.outRate) },
      { label: 'Unread', numeric: true, wide: true, cell: (c) => bytes(c.unreadBytes) },
      { label: 'Backlog', numeric: true, cell: (c) => count(c.category === 'channel' ? c.size : undefined) },
      { label: 'Errors', numeric: true, wide: true, cell: (c) => count(c.errors) },
    ],
  }));
}

/** @param {API.FleetHost} host */
function about(host) {
  return panel('About', null, facts([
    ['Labels', labelLinks(host)], ['Topologies', revisions(host)], ['Version', host.version ?? '–'], ['Writes as', host.principal],
    host.state === 'connected' && ['Connected', `to ${host.node}${host.address ? `, from ${host.address}` : ''}`],
    ['Joined', `${dateTime(host.joined)}, with the token ${host.token}`],
  ]));
}
