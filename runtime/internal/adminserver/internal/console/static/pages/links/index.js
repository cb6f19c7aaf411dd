// Cluster links: #/links lists them, and #/links/NAME shows one.
import { get } from '../../lib/api.js';
import { h, render } from '../../lib/dom.js';
import { searchBox } from '../../lib/form.js';
import { ago, bytes, count, plural } from '../../lib/format.js';
import { watch } from '../../lib/poll.js';
import { href } from '../../lib/router.js';
import { table } from '../../lib/table.js';
import { badge, emptyState, errorState, facts, loading, pageHeader, panel, snippet } from '../../lib/ui.js';
import { actions, findings } from './actions.js';

/** @typedef {import('../../lib/router.js').Page} Page */

const limit = 50;

/** @param {Page} page */
export function mount(page) {
  if (page.path.length) mountLink(page, page.path.join('/'));
  else mountList(page);
}

/** @param {number} n -1 if it is unknown */
const offset = (n) => (n < 0 ? 'unknown' : count(n));

/** @param {API.LinkStatus} link */
function state(link) {
  const problems = link.problems?.length ?? 0;
  return h('span', { class: 'row' }, badge(link.state, link.state === 'mirroring' && !problems ? 'ok' : 'neutral'), problems > 0 && badge(plural(problems, 'problem'), 'bad'));
}

/** @param {Page} page */
function mountList(page) {
  const draw = () => render(page.root,
    pageHeader('Links'),
    errorState(poller.error, poller.refresh),
    poller.data === undefined ? !poller.error && loading() : table({
      label: 'Links', rows: poller.data, key: (l) => l.name,
      empty: emptyState('No links', 'A link mirrors the topics of another Kafka or sluice cluster at the same offsets. To start one:', snippet('sluice link create NAME --from HOST:9092')),
      columns: [
        { label: 'Link', cell: (l) => h('a', { href: href(['links', l.name]) }, l.name) },
        { label: 'Source', wide: true, class: 'break', cell: (l) => l.from ?? 'files' },
        { label: 'State', cell: state },
        { label: 'Topics', numeric: true, cell: (l) => count(l.mirrors) },
        { label: 'Lag', numeric: true, cell: (l) => offset(l.lag) },
      ],
    }));
  const poller = watch((signal) => get('/api/v1/links', {}, { signal }), { signal: page.signal, draw });
  draw();
}

/** @param {Page} page @param {string} name */
function mountLink(page, name) {
  function draw() {
    const { data: link, error } = poller;
    render(page.root,
      pageHeader(name, { crumbs: [{ label: 'Links', href: href(['links']) }], summary: link && state(link), actions: link && actions(link, poller.refresh) }),
      errorState(error, poller.refresh),
      link ? [findings(link), settings(link), partitions(page, link)] : !error && loading());
  }
  const poller = watch((signal) => get('/api/v1/link', { name }, { signal }), { signal: page.signal, draw });
  page.onQuery(draw);
  draw();
}

/** @param {API.LinkStatus} link */
function settings(link) {
  return panel(link.standby ? 'Standby' : 'Link', null, facts([
    ['Source', link.from ?? 'files'],
    ['Topics', `${link.topics?.join(', ') ?? 'all'}${link.exclude ? `, without ${link.exclude.join(', ')}` : ''}`],
    ['Throttle', link.throttle ? `${bytes(link.throttle)}/s for each node` : 'none'],
    ['Lag', offset(link.lag)],
    ['Offsets copied', link.synced ? ago(link.synced) : 'unknown'],
  ]));
}

/** Those with a problem come first. @param {Page} page @param {API.LinkStatus} link */
function partitions(page, link) {
  const q = page.query.get('q') ?? '', from = Number(page.query.get('offset')) || 0;
  const rows = (link.partitions ?? []).filter((p) => p.topic.includes(q)).sort((a, b) => Number(!a.problem) - Number(!b.problem));
  return panel('Partitions', { actions: searchBox('Filter by topic', q, (text) => page.setQuery({ q: text, offset: '' })) }, table({
    label: 'Partitions', rows: rows.slice(from, from + limit), key: (p) => `${p.topic}-${p.partition}`, empty: 'No topic matches.',
    paging: { offset: from, limit, total: rows.length, onPage: (to) => page.setQuery({ offset: to || '' }) },
    columns: [
      { label: 'Topic', class: 'break', cell: (p) => h('a', { href: href(['topics', p.topic]) }, p.topic) },
      { label: 'Partition', numeric: true, cell: (p) => p.partition },
      { label: 'State', cell: (p) => (p.problem ? badge('problem', 'bad', p.problem) : badge(p.state)) },
      { label: 'End', numeric: true, wide: true, cell: (p) => offset(p.end) },
      { label: 'Source end', numeric: true, wide: true, cell: (p) => offset(p.sourceEnd) },
      { label: 'Lag', numeric: true, cell: (p) => offset(p.lag) },
      { label: 'Source seen', wide: true, cell: (p) => (p.seen ? ago(p.seen) : 'unknown') },
    ],
  }));
}
