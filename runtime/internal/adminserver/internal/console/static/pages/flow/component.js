// The page of a source, channel or sink: summed over all its instances, or on one node or host.
import { ApiError, get } from '../../lib/api.js';
import { h, render } from '../../lib/dom.js';
import { searchBox } from '../../lib/form.js';
import { bytes, clip, compact, count, duration, percent, plural, rate } from '../../lib/format.js';
import { componentBadge, componentHref, severity, toneOf } from '../../lib/health.js';
import { errorChart, watchHistory } from '../../lib/history.js';
import { watch } from '../../lib/poll.js';
import { href } from '../../lib/router.js';
import { paged, table } from '../../lib/table.js';
import { openTap } from '../../lib/tap.js';
import { button, emptyState, errorState, loading, notice, pageHeader, panel, stats } from '../../lib/ui.js';
import { componentDetails } from './details.js';
import { readsFiles, sourceFiles } from './files.js';
import { pauseButtons } from './pause.js';
import { sinkTables } from './tables.js';

/** @typedef {import('../../lib/router.js').Page} Page */
/** @typedef {{topology: string, agent: string, category: string, name: string, path: string, node?: string}} Target */
/** @typedef {API.ComponentInstance} Instance */

/** @param {Page} page @param {Target} target */
export function mountComponent(page, target) {
  const { topology, agent, category, name, path, node } = target, title = `${category} ${name}`;
  const crumbs = [{ label: 'Flow', href: href('flow') }, { label: agent, href: href('flow', { focus: `agent:${topology}/${agent}` }) }];
  if (node) crumbs.push({ label: title, href: componentHref(topology, path) });
  const poller = watch((signal) => get('/api/v1/component', { topology, path, node }, { signal }), { signal: page.signal, draw });
  const details = componentDetails(path, page.signal, draw);
  const files = sourceFiles(path, page.signal, draw);
  const history = watchHistory({ of: `topology:${topology}:${path}`, node }, [
    { title: 'Rate', format: rate, lines: category === 'channel' ? { Put: (s) => s.in, Taken: (s) => s.out } : { [category === 'sink' ? 'Delivered' : 'Accepted']: (s) => s.out } },
    { title: 'Backlog', lines: { Events: (s) => s.backlog } }, errorChart,
  ], { signal: page.signal, draw });

  function changed() {
    poller.refresh();
    details.refresh();
  }

  function draw() {
    const { data, error } = poller, gone = error instanceof ApiError && error.status === 404;
    if (gone || !data) {
      return render(page.root, pageHeader(node ?? title, { crumbs }), !gone ? errorState(error, poller.refresh) ?? loading()
        : [emptyState(`This ${category} is not running`, 'It was undeployed or has moved, or its node or host is down.', h('a', { href: href(['deploy', topology]) }, 'See its topology')), history()]);
    }
    // A host may know itself by another name.
    const { sum } = data, instances = (data.instances ?? []).map((i) => ({ ...i, node: node ?? i.node })), [worst] = instances, many = instances.length > 1;
    const missing = clip(data.unreachable?.join(', ') ?? '', 300);
    render(page.root,
      pageHeader(node ?? title, {
        crumbs, summary: [componentBadge(sum, instances.length), ` ${sum.kind}`, !node && (many ? `, ${plural(instances.length, 'instance')}` : ` on ${worst.node}`)],
        actions: [links(target, instances), pauseButtons(target, instances, missing, changed)],
      }),
      errorState(error, poller.refresh),
      worst.reason && notice(toneOf(worst), many && h('strong', null, `${worst.node}: `), clip(worst.reason, 2000)),
      missing && notice('warn', `No answer from ${missing}. Any instances there are left out.`),
      figures(sum), neighbours(target, sum), readsFiles(sum) && files.draw(instances), sinkTables(page, instances), history(),
      many && instanceTable(page, target, instances),
      details.draw(instances.map((i) => i.node)));
  }

  page.setTitle(`${agent} ${title}`);
  page.onQuery(draw);
  draw();
}

/** @param {Target} target @param {string} node */
const lettersHref = ({ agent, category, name }, node) => href(['dead-letters', node, agent, category === 'source' ? `${name}.source` : name]);

/** Each leads to the instance that has the most to show. @param {Target} target @param {Instance[]} instances */
function links(target, instances) {
  const { topology, agent, category, name, path } = target, [{ node }] = instances;
  /** @param {'inRate' | 'deadLetters'} figure */
  const most = (figure) => instances.reduce((best, i) => (i[figure] > best[figure] ? i : best)).node;
  return [
    button('Tap', () => void openTap({ node: most('inRate'), agent, component: `${category}/${name}` })),
    category !== 'channel' && h('a', { class: 'button', href: lettersHref(target, most('deadLetters')) }, 'Dead letters'),
    h('a', { class: 'button', href: href(['deploy', topology], { node }) }, 'Definition'),
    h('a', { class: 'button', href: href('actors', { node, path }) }, 'Actor'),
  ];
}

/** @param {Instance} c */
function figures(c) {
  const channel = c.category === 'channel';
  return stats([
    c.category !== 'sink' && { label: channel ? 'Put' : 'Received', value: rate(c.inRate) },
    c.category !== 'source' && { label: channel ? 'Taken' : 'Delivered', value: rate(c.outRate) },
    { label: 'Events', value: compact(c.out), hint: 'Since it started' },
    { label: 'Backlog', value: compact(c.backlog), hint: channel ? undefined : 'Events in its channels' },
    readsFiles(c) && { label: 'Unread', value: bytes(c.unreadBytes ?? 0), hint: 'In its files' },
    channel && { label: 'Fill', value: percent(c.fill), tone: c.fill >= 0.75 ? 'warn' : undefined, hint: 'Of the fullest instance' },
    channel && { label: 'Oldest event', value: duration(c.oldestSeconds) },
    { label: 'Errors', value: compact(c.errors), hint: 'Failed attempts and restarts since it started' },
    c.category === 'source' && { label: 'Dropped by rule', value: compact(c.dropped) },
    !channel && { label: 'Dead-lettered', value: compact(c.deadLetters), tone: c.deadLetters ? 'warn' : undefined },
    { label: 'Restarts', value: count(c.restarts) },
  ]);
}

/** @param {Target} target @param {Instance} c */
function neighbours({ topology, agent, node }, c) {
  const all = [
    ...(c.channels ?? []).map((name) => h('a', { href: componentHref(topology, `agent/${agent}/channel/${name}`, node) }, `channel ${name}`)),
    ...(c.topics ?? []).filter((name) => !name.includes('%')).slice(0, 10).map((name) => h('a', { href: href(['topics', name]) }, `topic ${name}`)),
    ...(c.group ? [h('a', { href: href(['groups', c.group]) }, `group ${c.group}`)] : []),
  ];
  return all.length > 0 && h('p', { class: 'muted' }, 'Connected to ', all.map((link, i) => [i > 0 && ', ', link]), '.');
}

/** @param {Page} page @param {Target} target @param {Instance[]} instances */
function instanceTable(page, target, instances) {
  const q = page.query.get('q') ?? '';
  return panel('Instances', { actions: searchBox('Filter by node or host', q, (text) => page.setQuery({ q: text, offset: '' })) }, table({
    ...paged(page, instances.filter((i) => i.node.includes(q)), 10, {
      node: (i) => i.node, state: (i) => -severity(i), rate: (i) => i.outRate, backlog: (i) => i.backlog, errors: (i) => i.errors, dead: (i) => i.deadLetters,
      unread: (i) => i.unreadBytes ?? 0,
    }),
    label: 'Instances', key: (i) => i.node, empty: 'None matches.',
    columns: [
      { label: 'Runs on', sort: 'node', class: 'nowrap', cell: (i) => h('a', { href: componentHref(target.topology, target.path, i.node) }, i.node) },
      { label: 'State', sort: 'state', cell: (i) => [componentBadge(i), h('span', { class: 'muted break wide' }, ` ${clip(i.reason ?? '', 100)}`)] },
      { label: 'Rate', sort: 'rate', numeric: true, cell: (i) => rate(i.outRate) },
      { label: 'Backlog', sort: 'backlog', numeric: true, cell: (i) => count(i.backlog) },
      readsFiles(instances[0]) && { label: 'Unread', sort: 'unread', numeric: true, cell: (i) => bytes(i.unreadBytes ?? 0) },
      { label: 'Errors', sort: 'errors', numeric: true, wide: true, cell: (i) => count(i.errors) },
      target.category !== 'channel' && {
        label: 'Dead letters', sort: 'dead', numeric: true, wide: true, cell: (i) => (i.deadLetters ? h('a', { href: lettersHref(target, i.node) }, count(i.deadLetters)) : '0'),
      },
    ],
  }));
}
