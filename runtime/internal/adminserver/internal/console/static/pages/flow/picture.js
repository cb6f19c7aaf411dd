// Draws the whole graph.
import { h, svg } from '../../lib/dom.js';
import { bytes, compact, count, plural, rate, unless } from '../../lib/format.js';
import { nodeColor } from '../../lib/ui.js';
import { cardHeight, drawCard } from './card.js';
import { cardsOf, focusHref, focusOf, ownTrouble, placeOf } from './graph.js';
import { layOutColumns, layOutLines, layOutStack } from './layout.js';
import { drawRow } from './row.js';
import { fit, fonts, widthOf } from './text.js';

/** @typedef {import('./graph.js').Edge} Edge */
/** @typedef {import('./layout.js').Route} Route */
/**
 * @typedef {object} View
 * @property {number} width
 * @property {boolean} focused the headings sum up only what is drawn
 * @property {Map<string, number[]>} trends
 * @property {string} pointed the id of the card or edge under the pointer or with the focus
 * @property {(id: string) => void} onPoint
 * @property {(edge: Edge) => void} onOpen
 */

const columnMin = 190; // with the gap beside it
const roomyTopicsMax = 4;

/** @param {import('./graph.js').Graph} graph @param {API.Overview} overview @param {View} view */
export function picture(graph, overview, view) {
  const columns = (graph.agents.length ? 3 : 0) + (graph.topics.length + graph.groups.length ? 2 : 0), nodes = overview.nodes ?? [];
  const scene = {
    stacked: !graph.rows && view.width < Math.max(520, columns * columnMin), roomy: graph.topics.length <= roomyTopicsMax,
    nodeNames: new Map(nodes.map((n) => [n.number, n.name])), trends: view.trends,
  };
  const layout = graph.rows ? layOutLines(graph, view.width)
    : (scene.stacked ? layOutStack : layOutColumns)(graph, view.width, (card, width) => cardHeight(card, width, scene));
  /** @param {string} id */
  const pointing = (id) => ({ onpointerenter: () => view.onPoint(id), onpointerleave: () => view.onPoint(''), onfocus: () => view.onPoint(id), onblur: () => view.onPoint('') });
  const totals = view.focused ? totalsOf(graph) : { sizeUnknown: false, lagUnknown: false, ...overview.totals, held: overview.ledger.held };

  return [
    !scene.stacked && h('div', { class: 'flow-columns' }, layout.columns.map((c) => heading(c, totals))),
    svg('svg', { class: ['flow-picture', graph.rows && 'folded'], width: view.width, height: layout.height, role: 'group', 'aria-label': 'Flow of events' },
      svg('g', null, layout.bands.map(({ agent, box }) => band(agent.state, box, nodes.find((n) => n.name === placeOf(agent.state))))),
      svg('g', { 'aria-hidden': true }, [...layout.routes].map(([edge, route]) => pipe(edge, route, view, pointing(edge.id)))),
      // Each card is followed by its edges, which is the order of the Tab key.
      svg('g', null, [...layout.cards].map(([card, box]) => [
        graph.rows ? drawRow(card, box, pointing(card.id)) : drawCard(card, box, scene, pointing(card.id)),
        card.outputs.flatMap((edge) => {
          const route = layout.routes.get(edge);
          return route ? label(edge, route, view, pointing(edge.id)) : [];
        }),
      ]))),
  ];
}

/** @param {import('./graph.js').Graph} graph */
function totalsOf({ agents, topics, groups }) {
  const cards = cardsOf({ agents, topics, groups });
  /** @param {string} category @param {(card: import('./graph.js').Card) => number | undefined} figure */
  const sum = (category, figure = (c) => c.rate) => cards.reduce((n, c) => n + (c.category === category ? figure(c) ?? 0 : 0), 0);
  return {
    receiveRate: sum('source'), held: sum('channel', (c) => c.component?.size), deliverRate: sum('sink'),
    writeRate: sum('topic'), bytes: sum('topic', (c) => c.topic?.bytes), readRate: sum('group'), lag: sum('group', (c) => c.group?.lag),
    sizeUnknown: cards.some((c) => c.topic?.sizeUnknown), lagUnknown: cards.some((c) => c.group?.lagUnknown),
  };
}

/** A column's title, with its total. @param {{category: string, x: number, w: number}} column @param {ReturnType<typeof totalsOf>} totals */
function heading({ category, x, w }, totals) {
  const [title, figure, unit, aside] = /** @type {Record<string, string[]>} */ ({
    source: ['Sources', rate(totals.receiveRate), 'received'],
    channel: ['Channels', compact(totals.held), 'held'],
    sink: ['Sinks', rate(totals.deliverRate), 'delivered'],
    topic: ['Topics', rate(totals.writeRate), 'written', bytes(unless(totals.sizeUnknown, totals.bytes))],
    group: ['Groups', rate(totals.readRate), 'read', `lag ${compact(unless(totals.lagUnknown, totals.lag))}`],
  })[category];
  return h('div', { key: category, style: { left: `${x}px`, width: `${w}px` } },
    h('div', { class: 'row' }, h('h2', null, title), aside), h('p', { class: 'truncate' }, h('strong', null, figure), ` ${unit}`));
}

/** The ground behind an agent's components. @param {API.AgentState} agent @param {import('./layout.js').Box} box @param {API.NodeState} [node] */
function band(agent, { x, y, w, h }, node) {
  const inset = h ? 12 : 1, name = fit(agent.name, w / 2, fonts.name), where = fit(placeOf(agent), w / 4, fonts.small);
  const unexplained = ownTrouble(agent);
  const state = unexplained ? ` · ${fit(unexplained, w * 0.35, fonts.small)}` : agent.state === 'RUNNING' ? '' : ` · ${agent.state.toLowerCase()}`;
  return svg('g', { key: agent.id, class: ['flow-band', agent.health], transform: `translate(${x} ${y})` },
    svg('rect', { class: 'flow-ground', width: w, height: h, rx: 10 }),
    svg('a', { href: focusHref(focusOf({ id: agent.id, agent })) },
      svg('text', { x: inset, y: 21 }, svg('tspan', { class: 'flow-tag' }, 'agent '), svg('tspan', { class: 'flow-name' }, name), svg('tspan', { class: 'flow-reason' }, state))),
    node && svg('rect', { x: w - inset - widthOf(where, fonts.small) - 13, y: 13, width: 8, height: 8, rx: 2, style: { fill: nodeColor(node.number) } }),
    svg('text', { class: 'flow-tag flow-end', x: w - inset, y: 21 }, where));
}

/** @param {Edge} edge @param {View} view */
function edgeClasses(edge, { pointed }) {
  const idle = edge.rate < 0.05;
  return [
    idle && 'idle', idle && [edge.from, edge.to].some((c) => c.health === 'error') && 'blocked',
    [edge.id, edge.from.id, edge.to.id].includes(pointed) && 'pointed',
  ];
}

/** The wider, the more events pass. @param {Edge} edge @param {Route} route @param {View} view @param {import('../../lib/dom.js').Attrs} attrs */
function pipe(edge, { d, end: [x, y], down, faint }, view, attrs) {
  return svg('g', { key: edge.id, class: ['flow-pipe', faint && 'faint', ...edgeClasses(edge, view)], onclick: () => view.onOpen(edge), ...attrs },
    svg('path', { class: 'flow-hit', d }),
    svg('path', { class: 'flow-bed', d, 'stroke-width': Math.min(14, Math.round(2 + 2.6 * Math.log10(1 + edge.rate))) }),
    svg('path', { class: 'flow-current', d }),
    !faint && svg('path', { class: 'flow-arrow', d: down ? `M${x} ${y}l-4 -6h8z` : `M${x} ${y}l-6 -4v8z` }));
}

/** The rate, as the button that shows the events. @param {Edge} edge @param {Route} route @param {View} view @param {import('../../lib/dom.js').Attrs} attrs */
function label(edge, { label: [x, y], crowded, note }, view, attrs) {
  const text = rate(edge.rate), w = Math.max(34, widthOf(text, fonts.small) + 12);
  const name = `${edge.from.category} ${edge.from.name} to ${edge.to.category} ${edge.to.name}: ${text}${edge.lag ? `, lag ${plural(edge.lag, 'record')}` : ''}. Show the events`;
  return svg('g', {
    key: edge.id, class: ['flow-edge', crowded && 'crowded', ...edgeClasses(edge, view)], transform: `translate(${x} ${y})`,
    role: 'button', tabindex: 0, onclick: () => view.onOpen(edge), ...attrs,
    onkeydown(event) {
      if (event.key !== 'Enter' && event.key !== ' ') return;
      event.preventDefault();
      view.onOpen(edge);
    },
  },
  svg('title', null, name),
  svg('rect', { x: -w / 2, y: -10, width: w, height: 20, rx: 10 }),
  svg('text', { class: 'flow-rate', y: 4 }, text),
  note && svg('text', { class: 'flow-tag', x: w / 2 + 8, y: 4 }, fit(note, view.width - x - w / 2 - 12, fonts.small)));
}

/** What the picture leaves out, such as "988 more topics"; '' if nothing. @param {import('./graph.js').Graph} graph @param {API.Overview} overview */
export function leftOut(graph, { totals }) {
  /** @type {[number, string][]} */
  const hidden = [
    [graph.matchingAgents - graph.agents.length, 'agent'],
    [totals.topics - graph.topics.filter((t) => !t.topic?.internal).length, 'topic'], [totals.groups - graph.groups.length, 'group'],
  ];
  return hidden.filter(([n]) => n > 0).map(([n, what]) => `${count(n)} more ${what}${n === 1 ? '' : 's'}`).join(', ');
}
