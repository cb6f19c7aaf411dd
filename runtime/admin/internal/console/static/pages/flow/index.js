// The home page: every event's way from a source to a consumer group.
import { get } from '../../lib/api.js';
import { h, keep, render } from '../../lib/dom.js';
import { searchBox } from '../../lib/form.js';
import { poll } from '../../lib/poll.js';
import { href } from '../../lib/router.js';
import { button, emptyState, errorState, loading, pageHeader } from '../../lib/ui.js';
import { eventDrawer } from './events.js';
import { buildGraph } from './graph.js';
import { leftOut, picture } from './picture.js';
import { failureList, firstSteps, ledger, nodeLegend } from './summary.js';

/** How many agents, topics and groups are drawn: at first, and after each "Show more". */
const limits = [10, 40, 150];
const trendLength = 40; // polls
/** Moving dashes cost the browser more than all else, so they rest this long after the pointer has. */
const animateFor = 20_000;

/** @param {import('../../lib/router.js').Page} page */
export function mount(page) {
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
    return { filter: page.query.get('q')?.trim() ?? '', limit: limits.find((n) => n === Number(page.query.get('limit'))) ?? limits[0] };
  }

  function changed() {
    return wanted().filter !== shown.filter || wanted().limit !== shown.limit;
  }

  function draw() {
    const empty = overview && !overview.agents?.length && !overview.totals.topics && !overview.totals.groups;
    const topic = graph?.topics.find((card) => !card.topic?.internal);
    render(page.root,
      pageHeader('Flow', {
        summary: overview && nodeLegend(overview),
        actions: !empty && [
          searchBox('Filter by name', page.query.get('q'), (q) => page.setQuery({ q })),
          button('Pause', togglePause, { pressed: paused, title: 'Hold the picture still' }),
          topic && h('a', { class: 'button', href: href(['topics', topic.name], { tab: 'connect' }) }, 'Connect a client'),
        ],
      }),
      errorState(error, poller.refresh),
      !overview ? !error && loading() : [
        failureList(overview),
        empty ? [emptyState('Nothing flows yet', 'Sources, channels, sinks, topics and groups appear here as soon as they exist.'), firstSteps(overview)]
          : h('div', { class: ['flow panel', (paused || Boolean(error) || Date.now() - touched > animateFor) && 'still'] }, keep(canvas), more(), Boolean(overview.agents?.length) && ledger(overview.ledger)),
      ]);
    drawPicture();
    showEvents(graph?.edges ?? []);
  }

  function drawPicture() {
    if (!overview || !graph || !canvas.isConnected) return;
    width = canvas.clientWidth;
    render(canvas, graph.agents.length + graph.topics.length + graph.groups.length === 0
      ? emptyState(`Nothing is named like “${shown.filter}”`, h('a', { href: href('flow') }, 'Show everything'))
      : picture(graph, overview, { width, trends, pointed, onPoint, onOpen: (edge) => page.setQuery({ edge: edge.id }) }));
  }

  /** @param {string} id */
  function onPoint(id) {
    pointed = id;
    requestAnimationFrame(drawPicture); // not at once: a render can itself blur an element
  }

  function more() {
    if (!overview || !graph) return null;
    const full = Math.max(graph.agents.length, graph.topics.length, graph.groups.length) >= shown.limit;
    const text = shown.filter ? full && 'More may match' : leftOut(graph, overview), next = limits[limits.indexOf(shown.limit) + 1];
    if (!text && shown.limit === limits[0]) return null;
    return h('div', { class: 'flow-more row' },
      text && h('span', { class: 'muted' }, `${text}. Failing and busy ones come first; the filter finds any.`),
      text && next && button('Show more', () => page.setQuery({ limit: next }), { small: true }),
      shown.limit > limits[0] && button('Show fewer', () => page.setQuery({ limit: '' }), { small: true }));
  }

  function togglePause() {
    paused = !paused;
    poller.refresh();
    draw();
  }

  const poller = poll(async (signal) => {
    if (paused && overview && !changed()) return;
    const view = wanted();
    const next = await get('/api/v1/overview', { ...view, related: true }, { signal, timeout: 10_000 });
    graph = buildGraph(next, view);
    if (next.at !== overview?.at) {
      const cards = [...graph.agents.flatMap((a) => a.cards), ...graph.groups];
      trends = new Map(cards.map((c) => [c.id, [...(trends.get(c.id) ?? []), c.group?.lag ?? c.rate].slice(-trendLength)]));
    }
    [overview, shown, error] = [next, view, undefined];
    draw();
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
