// The Actors page: the supervision tree of any node. The server folds, searches and pages it.
import { get } from '../../lib/api.js';
import { h, render } from '../../lib/dom.js';
import { checkbox, searchBox } from '../../lib/form.js';
import { ago, compact, count, duration, plural } from '../../lib/format.js';
import { poll } from '../../lib/poll.js';
import { withQuery } from '../../lib/router.js';
import { session } from '../../lib/session.js';
import { table } from '../../lib/table.js';
import { badge, emptyState, errorState, loading, nodeChip, pageHeader, stats } from '../../lib/ui.js';
import { details, stateBadge } from './details.js';

const limit = 100;
// The URL holds the unfolded paths in one value. No actor has the path ".", which stands for none.
const separator = '|', none = '.';

/** @param {import('../../lib/router.js').Page} page */
export function mount(page) {
  /** @type {API.ActorPage | undefined} */
  let data;
  /** @type {API.NodeState[]} */
  let nodes = [];
  /** @type {unknown} */
  let error;
  const param = (/** @type {string} */ name) => page.query.get(name) ?? '';
  let node = param('node');

  function draw() {
    const path = param('path');
    render(page.root,
      pageHeader('Actors', {
        summary: data && `on ${data.node}`,
        actions: [
          checkbox('Failed only', { checked: param('failed') === 'true', onchange: () => page.setQuery({ failed: !param('failed'), offset: '' }) }),
          searchBox('Filter by path', param('q'), (q) => page.setQuery({ q, offset: '' })),
        ],
      }),
      nodes.length > 1 && h('nav', { class: 'tabs', 'aria-label': 'Node' }, nodes.map((n) => h('a', {
        key: n.name, href: withQuery({ node: n.name, path: '', offset: '', open: '' }), 'aria-current': n.name === (node || session.node) ? 'true' : undefined,
      }, nodeChip(n.name, n.number), !n.up && [' ', badge('down', 'bad')]))),
      errorState(error, poller.refresh),
      !data ? !error && loading() : [
        headline(data.sum),
        h('div', { class: ['actors-layout', path && 'with-details'], key: 'layout' },
          path && details(data, path, { close: () => page.setQuery({ path: '' }), changed: poller.refresh }),
          actorTable(page, data)),
      ]);
  }

  const poller = poll(async (signal) => {
    data = await get('/api/v1/actors/list', {
      node, limit, filter: param('q'), failed: param('failed'), sort: param('sort').replace(/^-/, ''), path: param('path'), offset: param('offset'),
      open: param('open') && param('open').split(separator),
    }, { signal });
    error = undefined;
    draw();
  }, { signal: page.signal, every: 1000, onError: (e) => { error = e; draw(); } });

  // The tabs must work while the chosen node is down, so they do not come with its actors.
  poll(async (signal) => {
    nodes = (await get('/api/v1/overview', { limit: 0, merge: true }, { signal })).nodes ?? [];
    draw();
  }, { signal: page.signal, every: 10_000 });

  page.onQuery(() => {
    if (node !== param('node')) [node, data, error] = [param('node'), undefined, undefined];
    poller.refresh();
    draw();
  });
  draw();
}

/** @param {API.ActorRow} sum */
function headline(sum) {
  return h('div', { class: 'actors-stats' }, stats([
    { label: 'Actors', value: count(sum.below) },
    { label: 'Failing', value: count(sum.failing), tone: sum.failing ? 'bad' : undefined },
    { label: 'Restarts', value: count(sum.restarts), tone: sum.restarts ? 'warn' : undefined },
    { label: 'Queued', value: count(sum.mailbox), hint: 'Messages in all mailboxes' },
  ]));
}

/** @param {import('../../lib/router.js').Page} page @param {API.ActorPage} data */
function actorTable(page, data) {
  const { query } = page, open = data.open ?? [];
  const flat = Boolean(query.get('q') || query.get('failed') || query.get('sort'));
  // Choosing or folding a row must not move the others.
  const stay = { offset: String(data.offset), open: open.join(separator) || none };

  /** @param {API.ActorRow} row */
  function name(row) {
    const isOpen = open.includes(row.path), label = flat ? row.path : row.name;
    const toggle = () => page.setQuery({ ...stay, open: (isOpen ? open.filter((p) => p !== row.path) : [...open, row.path]).join(separator) || none });
    return h('span', { class: 'actors-name', style: { '--depth': row.depth } },
      !flat && (row.below > 0
        ? h('button', { type: 'button', class: 'actors-fold', 'aria-expanded': isOpen, 'aria-label': `Actors in ${row.path}`, onclick: toggle })
        : h('span', { class: 'actors-leaf' })),
      row.kind ? h('a', { href: withQuery({ ...stay, path: row.path }), title: row.path }, label) : h('span', null, label),
      row.below > 0 && h('span', { class: 'muted actors-count', title: plural(row.below, 'actor') }, count(row.below)));
  }

  /** @param {API.ActorRow} row */
  function state(row) {
    const below = row.failing - (row.state === 'BACKOFF' || row.state === 'FAILED' ? 1 : 0);
    return [row.state && stateBadge(row.state, row.reason), below > 0 && [' ', badge(`${count(below)} failing`, 'bad')]];
  }

  const detailed = !query.get('path');
  return table({
    label: 'Actors', rows: data.rows, key: (row) => row.path,
    rowClass: (row) => (row.path === query.get('path') ? 'selected' : row.failing > 0 && row.below === 0 && 'bad'),
    // The server sorts the greatest first, so a second click returns to the tree.
    sort: query.get('sort'), onSort: (by) => page.setQuery({ sort: by.startsWith('-') ? by : '', offset: '' }),
    paging: { offset: data.offset, limit, total: data.total, onPage: (offset) => page.setQuery({ offset: String(offset) }) },
    empty: query.get('q') ? emptyState('No actor matches', 'Paths look like agent/a1/sink/k1 and broker/partition/orders-0.')
      : query.get('failed') ? emptyState('No actor has failed', `Every actor on ${data.node} has run without a restart.`)
        : emptyState('No actors', 'This node has neither a broker nor an agent yet.'),
    columns: [
      { label: 'Actor', cell: name },
      { label: 'State', cell: state },
      { label: 'Mailbox', sort: 'mailbox', numeric: true, cell: (row) => quiet(row.mailbox) },
      { label: 'Restarts', sort: 'restarts', numeric: true, class: 'actors-restarts', cell: (row) => quiet(row.restarts) },
      { label: 'Messages', sort: 'messages', numeric: true, wide: true, cell: (row) => compact(row.messages) },
      detailed && { label: 'Busy', sort: 'busy', numeric: true, wide: true, cell: (row) => duration(row.busySeconds) },
      detailed && {
        label: 'Last failure', wide: true, class: 'actors-failure',
        cell: (row) => row.failure && (flat || !open.includes(row.path) || row.below === 0) &&
          h('span', { class: 'truncate', title: row.failure }, row.failedAt && h('span', { class: 'muted' }, `${ago(row.failedAt)}: `), row.failure),
      },
    ],
  });
}

/** Zeroes recede, so that the rest stands out. @param {number} n */
const quiet = (n) => (n ? h('strong', null, count(n)) : h('span', { class: 'muted' }, '0'));
