// The home page: every event's way from a source to a consumer group.
import { get } from '../../lib/api.js';
import { h, keep, render, valueOf } from '../../lib/dom.js';
import { searchBox, selectField } from '../../lib/form.js';
import { clip } from '../../lib/format.js';
import { poll } from '../../lib/poll.js';
import { href } from '../../lib/router.js';
import { button, emptyState, errorState, loading, pageHeader, segmented } from '../../lib/ui.js';
import { eventDrawer } from './events.js';
import { fold } from './fold.js';
import { buildGraph, focusOf } from './graph.js';
import { flowTable } from './list.js';
import { leftOut, picture } from './picture.js';
import { failureList, firstSteps, ledger, nodeLegend } from './summary.js';

/** How many agents, topics and groups are drawn: at first, and after each "Show more". */
const limits = [10, 40, 150];
/** How many of each the table lists, and a focus searches. */
const listMax = 1000;
/** More agents are drawn one line each, or where that does not fit as the table. */
const unfoldedMax = 6, foldedWidthMin = 900;
const groupings = [{ value: '', label: 'Definition' }, { value: 'topology', label: 'Topology' }, { value: 'node', label: 'Node' }];
const trendLength = 40; // polls
/** Moving dashes cost the browser more than all else, so they rest this long after the pointer has. */
const animateFor = 20_000;

/** @param {import('../../lib/router.js').Page} page */
export function mountOverview(page) {
  /** @type {API.Overview | undefined} */
  let overview;
  /** @type {import('./graph.js').Graph | undefined} */
  let graph;
  /** @type {unknown} */
  let error;
  /** @type {Map<string, number[]>} */
  let trends = new Map();
  let pointed = '', paused = false, width = 0, shown = wanted(), touched = Date.now();
  const showEvents = eventDrawer(page);
  const canvas = h('div', { class: 'flow-canvas' });

  function wanted() {
    const { query } = page, focus = query.get('focus') ?? '', group = groupings.find((g) => g.value === query.get('group'))?.value ?? '';
    const table = query.get('view') === 'table', least = limits[Number((overview?.agents?.length ?? 0) > unfoldedMax)];
    return { filter: query.get('q')?.trim() ?? '', focus, group, table, least, limit: table ? listMax : limits.find((n) => n === Number(query.get('limit'))) ?? least };
  }

  function changed() {
    return JSON.stringify(wanted()) !== JSON.stringify(shown);
  }

  function draw() {
    const empty = overview && !overview.agents?.length && !overview.totals.topics && !overview.totals.groups;
    const topic = graph?.topics.find((card) => !card.topic?.internal);
    render(page.root,
      pageHeader('Flow', {
        summary: overview && nodeLegend(overview),
        actions: !empty && [
          searchBox('Filter by name', page.query.get('q'), (q) => page.setQuery({ q, offset: '' })),
          button('Freeze', togglePause, { pressed: paused, title: 'Hold the picture still' }),
          topic && h('a', { class: 'button', href: href(['topics', topic.name], { tab: 'connect' }) }, 'Connect a client'),
        ],
      }),
      errorState(error, poller.refresh),
      !overview ? !error && loading() : [
        failureList(overview),
        !empty && tools(page, overview, wanted()),
        empty ? [emptyState('Nothing flows yet', 'Sources, channels, sinks, topics and groups appear here as soon as they exist.'), firstSteps(overview)]
          : shown.table && graph ? [flowTable(page, graph), more()]
            : h('div', { class: ['flow panel', (paused || Boolean(error) || Date.now() - touched > animateFor) && 'still'] }, keep(canvas), more(), Boolean(overview.agents?.length) && ledger(overview.ledger)),
      ]);
    drawPicture();
    showEvents(graph?.edges ?? []);
  }

  function drawPicture() {
    if (!overview || !graph || !canvas.isConnected) return;
    width = canvas.clientWidth;
    const folded = graph.agents.length > unfoldedMax || shown.group === 'topology';
    if (graph.agents.length + graph.topics.length + graph.groups.length === 0) {
      render(canvas, emptyState(`Nothing is named like “${shown.filter || shown.focus}”`, h('a', { href: href('flow') }, 'Show everything')));
    } else if (folded && width < foldedWidthMin) {
      render(canvas, flowTable(page, graph));
    } else {
      const view = { width, focused: Boolean(shown.focus), trends, pointed, onPoint, onOpen: (/** @type {{id: string}} */ edge) => page.setQuery({ edge: edge.id }) };
      render(canvas, picture(folded ? fold(graph, shown.group === 'topology') : graph, overview, view));
    }
  }

  /** @param {string} id */
  function onPoint(id) {
    pointed = id;
    requestAnimationFrame(drawPicture); // not at once: a render can itself blur an element
  }

  function more() {
    if (!overview || !graph) return null;
    const full = Math.max(graph.agents.length, graph.topics.length, graph.groups.length) >= shown.limit;
    const text = shown.filter || shown.focus ? full && 'More may match' : leftOut(graph, overview), next = limits.find((n) => n > shown.limit);
    const raised = !shown.table && shown.limit > shown.least;
    if (!text && !raised) return null;
    return h('div', { class: 'flow-more row' },
      text && h('span', { class: 'muted' }, `${text}. Failing and busy ones come first; the filter finds any.`),
      text && next && button('Show more', () => page.setQuery({ limit: next }), { small: true }),
      raised && button('Show fewer', () => page.setQuery({ limit: '' }), { small: true }));
  }

  function togglePause() {
    paused = !paused;
    poller.refresh();
    draw();
  }

  const poller = poll(async (signal) => {
    if (paused && overview && !changed()) return;
    const view = wanted();
    const query = { filter: view.filter, limit: view.focus ? listMax : view.limit, related: true, merge: view.group !== 'node' };
    const next = await get('/api/v1/overview', query, { signal, timeout: 10_000 });
    graph = buildGraph(next, view);
    if (next.at !== overview?.at) {
      const cards = [...graph.agents.flatMap((a) => a.cards), ...graph.groups];
      trends = new Map(cards.map((c) => [c.id, [...(trends.get(c.id) ?? []), c.group?.lag ?? c.rate].slice(-trendLength)]));
    }
    [overview, shown, error] = [next, view, undefined];
    if (changed()) poller.refresh(); // there are many agents, and folded more of them fit
    else draw();
  }, { signal: page.signal, every: 1000, onError(e) { error = e; draw(); } });

  const resized = new ResizeObserver(() => canvas.clientWidth === width || requestAnimationFrame(drawPicture));
  resized.observe(canvas);
  page.signal.addEventListener('abort', () => resized.disconnect());
  addEventListener('pointermove', () => { touched = Date.now(); }, { signal: page.signal, passive: true });
  page.onQuery(() => {
    if (changed()) poller.refresh();
    draw();
  });
  draw();
}

/** @param {import('../../lib/router.js').Page} page @param {API.Overview} overview @param {{table: boolean, group: string, focus: string}} view */
function tools(page, { agents, topics, groups }, { table, group, focus }) {
  const subjects = [...(agents ?? []).map((agent) => ({ id: agent.id, agent })), ...(topics ?? []), ...(groups ?? [])].map(focusOf);
  const paths = [...new Set(['', ...subjects, focus])].map((value) => ({ value, label: clip(value.replace(':', ' '), 60) || 'Everything' }));
  /** @param {string} key @param {string} value */
  const set = (key, value) => page.setQuery({ [key]: value, offset: '' }, { push: true });
  return h('div', { class: 'row flow-tools', key: 'tools' },
    segmented('View', [{ id: '', label: 'Graph' }, { id: 'table', label: 'Table' }], table ? 'table' : '', (id) => set('view', id)),
    Boolean(agents?.length) && selectField('Group by', groupings.filter((g) => !table || g.value !== 'topology'), {
      value: table && group === 'topology' ? '' : group, onchange: (event) => set('group', valueOf(event)),
    }),
    selectField('Focus', paths, { value: focus, onchange: (event) => set('focus', valueOf(event)) }),
    focus && button('Show everything', () => set('focus', ''), { kind: 'quiet' }));
}
