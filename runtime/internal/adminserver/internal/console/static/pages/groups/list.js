import { get } from '../../lib/api.js';
import { h, render } from '../../lib/dom.js';
import { searchBox } from '../../lib/form.js';
import { count, plural } from '../../lib/format.js';
import { watch } from '../../lib/poll.js';
import { href } from '../../lib/router.js';
import { table } from '../../lib/table.js';
import { emptyState, errorState, loading, notice, pageHeader, segmented, snippet } from '../../lib/ui.js';
import { age, known, shownName, stateBadge, topicLink } from './cells.js';

const limit = 50;
const filters = [{ id: '', label: 'All' }, { id: 'active', label: 'Active' }, { id: 'empty', label: 'Empty' }, { id: 'lagging', label: 'Lagging' }];

/** @param {import('../../lib/router.js').Page} page */
export function mountList(page) {
  const query = () => ({ q: page.query.get('q') ?? '', only: page.query.get('only') ?? '', sort: page.query.get('sort') ?? 'name', offset: Number(page.query.get('offset')) || 0, limit });

  function draw() {
    const { data: list, error } = poller;
    const { q, only } = query();
    render(page.root,
      pageHeader('Groups', {
        summary: list && plural(list.all, 'group'),
        actions: [segmented('Show', filters, only, (id) => page.setQuery({ only: id, offset: '' })), searchBox('Filter by group or topic', q, (text) => page.setQuery({ q: text, offset: '' }))],
      }),
      errorState(error, poller.refresh),
      list?.unreachable?.length ? notice('warn', `No answer from ${list.unreachable.join(', ')}. Groups coordinated there may be missing or out of date until another node takes over.`) : null,
      list ? groupTable(list) : !error && loading());
  }

  /** @param {API.GroupList} list */
  function groupTable({ items, total, all }) {
    const { sort, offset } = query();
    return table({
      label: 'Groups', rows: items, key: (g) => g.name, sort,
      onSort: (to) => page.setQuery({ sort: to, offset: '' }),
      paging: { offset, limit, total, onPage: (to) => page.setQuery({ offset: to || '' }) },
      empty: all ? 'No group matches.' : emptyState('No consumer groups yet', 'A group appears when a consumer joins it or commits an offset. To start one:', snippet('sluice topic consume TOPIC --group NAME')),
      columns: [
        { label: 'Group', sort: 'name', cell: (g) => (g.name ? h('a', { href: href(['groups', g.name]) }, shownName(g.name)) : shownName(g.name)) },
        { label: 'State', sort: 'state', cell: (g) => stateBadge(g.state, g.stalled) },
        { label: 'Type', sort: 'type', wide: true, cell: (g) => g.type },
        { label: 'Topics', wide: true, class: 'break', cell: (g) => topicLinks(g.topics ?? []) },
        { label: 'Members', sort: 'members', numeric: true, wide: true, cell: (g) => count(g.members) },
        { label: 'Lag', sort: 'lag', numeric: true, cell: (g) => known(g.lag) },
        { label: 'Behind by', sort: 'seconds', numeric: true, cell: (g) => age(g.lagSeconds, g.lag) },
      ],
    });
  }

  const poller = watch((signal) => get('/api/v1/groups', query(), { signal }), { signal: page.signal, every: 5000, draw });
  page.onQuery(() => { draw(); poller.refresh(); });
  draw();
}

/** @param {string[]} topics */
function topicLinks(topics) {
  return [topics.slice(0, 3).map((t, i) => [i > 0 && ', ', topicLink(t)]), topics.length > 3 && h('span', { class: 'muted' }, ` and ${count(topics.length - 3)} more`)];
}
