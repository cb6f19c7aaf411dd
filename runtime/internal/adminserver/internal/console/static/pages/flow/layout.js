// Decides where the cards and edges go: in columns from left to right, or on a narrow screen in one stack.
import { cardsOf } from './graph.js';

/** @typedef {import('./graph.js').Card} Card */
/** @typedef {import('./graph.js').Edge} Edge */
/** @typedef {import('./graph.js').Graph} Graph */
/** @typedef {{x: number, y: number, w: number, h: number}} Box */
/** @typedef {{d: string, end: [number, number], down?: boolean, label: [number, number], crowded?: boolean, faint?: boolean, note?: string}} Route a crowded label, and all of a faint edge, shows only when pointed at */
/**
 * @typedef {object} Layout
 * @property {number} height
 * @property {Map<Card, Box>} cards in reading order
 * @property {Map<Edge, Route>} routes
 * @property {{agent: import('./graph.js').Agent, box: Box}[]} bands
 * @property {{category: string, x: number, w: number}[]} columns
 */
/** @typedef {(card: Card, width: number) => number} Measure the height of a card */

const categories = ['source', 'channel', 'sink', 'topic', 'group'];
const rowGap = 12, bandPad = 12, bandTitle = 32, bandGap = 12;
const returnLanesMax = 6, laneGap = 5;

/** @param {Card} card */
const column = (card) => categories.indexOf(card.category);
/** An edge from right to left, out of a topic or group into an agent. @param {Edge} edge */
const returns = (edge) => column(edge.to) <= column(edge.from);
/** @param {Box} box */
const middle = (box) => box.y + box.h / 2;
/** @param {number[]} values */
const sum = (values) => values.reduce((a, b) => a + b, 0);
/** The height of boxes on top of each other. @param {number[]} heights */
const stacked = (heights) => sum(heights) + rowGap * Math.max(0, heights.length - 1);

/**
 * Stacks items below `top`, in order, each as near to the middle that it wants as the others allow: items that would
 * overlap form a block, which sits at the mean of their wishes. Those without a wish follow.
 * @template {{h: number, want?: number}} T
 * @param {T[]} items @param {number} top @returns {(T & {y: number})[]}
 */
function spread(items, top, gap = rowGap) {
  /** @type {{items: T[], y: number, h: number, wishes: number}[]} */
  const blocks = [];
  for (const item of items.filter((i) => i.want !== undefined).sort((a, b) => Number(a.want) - Number(b.want))) {
    const wishes = Number(item.want) - item.h / 2;
    let block = { items: [item], y: Math.max(top, wishes), h: item.h + gap, wishes };
    for (let above = blocks.at(-1); above && above.y + above.h > block.y; above = blocks.at(-1)) {
      blocks.pop();
      const merged = [...above.items, ...block.items], wishes = above.wishes + block.wishes - above.h * block.items.length;
      block = { items: merged, y: Math.max(top, wishes / merged.length), h: above.h + block.h, wishes };
    }
    blocks.push(block);
  }
  const last = blocks.at(-1);
  blocks.push({ items: items.filter((i) => i.want === undefined), y: last ? last.y + last.h : top, h: 0, wishes: 0 });
  return blocks.flatMap(({ items, y }) => items.map((item) => {
    const placed = { ...item, y: Math.round(y) };
    y += item.h + gap;
    return placed;
  }));
}

/** Undefined if none of the cards is placed yet. @param {Card[]} cards @param {Map<Card, Box>} boxes */
function meanMiddle(cards, boxes) {
  const middles = cards.flatMap((card) => boxes.get(card) ?? []).map(middle);
  return middles.length ? sum(middles) / middles.length : undefined;
}

/** The cards in the order in which events pass them. @param {Graph} graph */
function readingOrder(graph) {
  /** @type {Set<Card>} */
  const order = new Set();
  /** @param {Card} card */
  function visit(card) {
    if (order.has(card)) return;
    order.add(card);
    for (const edge of card.outputs) if (!returns(edge) && card.category !== 'source') visit(edge.to);
  }
  cardsOf(graph).forEach(visit);
  return [...order];
}

/** @param {Graph} graph @param {number} width @param {number} lanes */
function columnsOf(graph, width, lanes) {
  const shown = categories.filter((_, i) => (i < 3 ? graph.agents.length : graph.topics.length + graph.groups.length));
  const margin = lanes ? 14 + lanes * laneGap : 0;
  const left = margin + (graph.agents.length ? bandPad : 0), right = Math.max(margin, shown.at(-1) === 'sink' ? bandPad : 0);
  /** @param {string} category */
  const share = (category) => (category === 'topic' ? 1.15 : 1);
  const room = width - left - right, gaps = shown.length - 1, shares = sum(shown.map(share));
  const unit = Math.min(400, (room - gaps * Math.max(74, (room * 0.33) / gaps)) / shares), gap = (room - unit * shares) / gaps;
  return shown.map((category, i) => ({ category, x: Math.round(left + unit * sum(shown.slice(0, i).map(share)) + gap * i), w: Math.round(unit * share(category)) }));
}

/** @param {Graph} graph @param {number} width @param {Measure} measure @returns {Layout} */
export function layOutColumns(graph, width, measure) {
  const back = graph.edges.filter(returns), lanes = Math.min(returnLanesMax, back.length);
  const columns = columnsOf(graph, width, lanes), top = lanes ? 24 + lanes * laneGap : 2;
  /** @param {string} category */
  const at = (category) => columns.find((c) => c.category === category) ?? { x: 0, w: 0 };
  /** @type {Map<Card, Box>} */
  const boxes = new Map();
  /** @type {Map<Edge, number>} where an edge from a channel to a topic passes between the sinks */
  const passes = new Map();
  /** @param {Card} card */
  const height = (card) => measure(card, at(card.category).w);
  /** Puts a card in the middle of its slot. @param {{card: Card, y: number, h: number}} slot */
  const place = ({ card, y, h }) => boxes.set(card, { x: at(card.category).x, w: at(card.category).w, y: y + Math.round((h - height(card)) / 2), h: height(card) });
  /** @param {Card[]} neighbours */
  const beside = (neighbours) => meanMiddle(neighbours, boxes);

  let y = top;
  const bands = graph.agents.map((agent) => {
    /** @param {string} category */
    const all = (category) => agent.cards.filter((c) => c.category === category);
    /** @param {Edge} edge */
    const needs = (edge) => (edge.to.topic ? 20 : height(edge.to));
    const slots = all('channel').map((card) => ({ card, h: Math.max(height(card), stacked(card.outputs.map(needs))) }));
    const start = y + bandTitle, spare = Math.max(0, stacked(all('source').map(height)) - stacked(slots.map((s) => s.h)));
    spread(slots, start + spare / 2).forEach(place);
    spread(all('source').map((card) => ({ card, h: height(card), want: beside(card.outputs.map((e) => e.to)) })), start).forEach(place);
    const sinks = all('sink').map((card) => ({ card, edge: undefined, h: height(card), want: beside(card.inputs.map((e) => e.from)) }));
    const passing = all('channel').flatMap((c) => c.outputs.filter((e) => e.to.topic).map((edge) => ({ card: c, edge, h: needs(edge), want: beside([c]) })));
    const third = spread([...sinks, ...passing], start);
    for (const slot of third) {
      if (slot.edge) passes.set(slot.edge, slot.y + slot.h / 2);
      else place(slot);
    }
    const bottom = Math.max(start, ...[...third, ...agent.cards.flatMap((c) => boxes.get(c) ?? [])].map((b) => b.y + b.h)) + bandPad;
    const x = at('source').x - bandPad, box = { x, y, w: at('sink').x + at('sink').w + bandPad - x, h: bottom - y };
    y = bottom + bandGap;
    return { agent, box };
  });

  // A topic leaves room for its groups, so that they stay beside it.
  spread(graph.topics.map((card) => {
    const groups = card.outputs.filter((e) => e.to.group && e.to.inputs[0] === e).map((e) => height(e.to));
    return { card, h: Math.max(height(card), stacked(groups)), want: beside(card.inputs.map((e) => e.from)) };
  }), top).forEach(place);
  spread(graph.groups.map((card) => ({ card, h: height(card), want: beside(card.inputs.slice(0, 1).map((e) => e.from)) })), top).forEach(place);

  /** @type {Map<Edge, Route>} */
  const routes = new Map();
  for (const edge of graph.edges) {
    const from = /** @type {Box} */ (boxes.get(edge.from)), to = /** @type {Box} */ (boxes.get(edge.to)), pass = passes.get(edge);
    routes.set(edge, returns(edge) ? returnRoute(from, to, back.indexOf(edge), top)
      : forwardRoute(from, to, pass === undefined ? undefined : { ...at('sink'), y: pass, h: 0 }));
  }
  markCrowded([...routes.values()]);
  const bottom = Math.max(y - bandGap, ...[...boxes.values()].map((b) => b.y + b.h));
  return { height: bottom + 2, cards: new Map(readingOrder(graph).map((c) => [c, /** @type {Box} */ (boxes.get(c))])), routes, bands, columns };
}

const lineHeight = 28, lineGap = 4;

/** Where a folded agent has its sources (0), channels (1) and sinks (2). @param {Box} row @param {number} index @returns {Box} */
export function stageBox({ x, y, w, h }, index) {
  const pitch = Math.round(w * 0.22);
  return { x: x + w - (3 - index) * pitch, y: y + 3, w: pitch - 3, h: h - 6 };
}

/** A folded graph: one line for each card. @param {Graph} graph @param {number} width @returns {Layout} */
export function layOutLines(graph, width) {
  /** @param {number} from @param {number} to as fractions of the width */
  const span = (from, to) => ({ x: Math.round(from * width), w: Math.round((to - from) * width) });
  const alone = graph.topics.length + graph.groups.length === 0;
  const agents = span(0, alone ? 1 : 0.57), topics = span(0.64, 0.8), groups = span(0.845, 1);
  /** @type {Map<Card, Box>} */
  const boxes = new Map();
  /** @param {Card[]} cards @param {{x: number, w: number}} at */
  function place(cards, at) {
    const wishes = cards.map((card) => ({ card, h: lineHeight, want: meanMiddle(card.inputs.map((e) => e.from), boxes) }));
    for (const { card, y, h } of spread(wishes, 2, lineGap)) boxes.set(card, { ...at, y, h });
  }
  place(graph.rows ?? [], agents);
  place(graph.topics, topics);
  place(graph.groups, groups);

  /** @param {Edge} edge @returns {Route} */
  function route(edge) {
    const from = /** @type {Box} */ (boxes.get(edge.from)), to = /** @type {Box} */ (boxes.get(edge.to));
    // The cards have the rates, and an agent that reads a topic names it.
    return { ...(returns(edge) ? { ...forwardRoute(to, from), faint: true } : forwardRoute(from, to)), crowded: true };
  }
  const columns = [...[0, 1, 2].map((i) => stageBox({ ...agents, y: 0, h: 0 }, i)), ...(alone ? [] : [topics, groups])];
  return {
    height: Math.max(0, ...[...boxes.values()].map((b) => b.y + b.h)) + 2, cards: boxes, routes: new Map(graph.edges.map((e) => [e, route(e)])),
    bands: [], columns: columns.map(({ x, w }, i) => ({ category: categories[i], x, w })),
  };
}

/** @param {Box} from @param {Box} to @param {Box} [via] @returns {Route} */
function forwardRoute(from, to, via) {
  /** @param {Box} a @param {Box} b */
  const curve = (a, b) => `C${(a.x + a.w + b.x) / 2} ${middle(a)} ${(a.x + a.w + b.x) / 2} ${middle(b)} ${b.x - 6} ${middle(b)}h6`;
  const last = via ?? from;
  return {
    d: `M${from.x + from.w} ${middle(from)}${via ? `${curve(from, via)}h${via.w}` : ''}${curve(last, to)}`,
    end: [to.x, middle(to)], label: [(last.x + last.w + to.x) / 2 - 2, (middle(last) + middle(to)) / 2],
  };
}

/** Up from the right of `from`, back above all cards, and down to the left of `to`. @param {Box} from @param {Box} to @param {number} index @param {number} top @returns {Route} */
function returnRoute(from, to, index, top) {
  const lane = (index % returnLanesMax) * laneGap, r = 7;
  const right = from.x + from.w + 14 + lane, left = to.x - 25 - lane, y = top - 16 - lane;
  return {
    d: `M${from.x + from.w} ${middle(from)}H${right - r}q${r} 0 ${r} ${-r}V${y + r}q0 ${-r} ${-r} ${-r}H${left + r}q${-r} 0 ${-r} ${r}V${middle(to) - r}q0 ${r} ${r} ${r}H${to.x}`,
    end: [to.x, middle(to)], label: [to.x + 60 + (index % returnLanesMax) * 80, y],
  };
}

/** Of labels that would overlap, the first stays. @param {Route[]} routes the busiest first */
function markCrowded(routes) {
  /** @type {Route[]} */
  const shown = [];
  for (const route of routes) {
    route.crowded = shown.some(({ label: [x, y] }) => Math.abs(x - route.label[0]) < 60 && Math.abs(y - route.label[1]) < 22);
    if (!route.crowded) shown.push(route);
  }
}

const stackEdgesMax = 4, stackRow = 32, stackIndent = 22;

/** One card below the other. An edge from any but the card above is a short arrow that names where it comes from. @param {Graph} graph @param {number} width @param {Measure} measure @returns {Layout} */
export function layOutStack(graph, width, measure) {
  /** @type {Layout} */
  const layout = { height: 1, cards: new Map(), routes: new Map(), bands: [], columns: [] };
  /** @type {Card | undefined} */
  let above;
  for (const card of readingOrder(graph)) {
    const inputs = card.inputs.toSorted((a, b) => Number(b.from === above) - Number(a.from === above)).slice(0, stackEdgesMax);
    const agent = graph.agents.find((a) => a.cards[0] === card);
    if (above && inputs[0]?.from !== above) layout.height += rowGap;
    if (agent) {
      layout.bands.push({ agent, box: { x: 0, y: layout.height, w: width, h: 0 } });
      layout.height += bandTitle;
    }
    const start = layout.height, y = start + inputs.length * stackRow;
    inputs.forEach((edge, i) => {
      const row = start + (i + 0.5) * stackRow, direct = edge.from === above;
      layout.routes.set(edge, {
        d: direct ? `M${stackIndent} ${start}V${y}` : `M${stackIndent + 18} ${row}h-10q-8 0 -8 8V${y}`,
        end: [stackIndent, y], down: true, label: [stackIndent + 48, row], note: direct ? undefined : `from ${edge.from.category} ${edge.from.name}`,
      });
    });
    const h = measure(card, width - 2);
    layout.cards.set(card, { x: 1, y, w: width - 2, h });
    layout.height = y + h;
    above = card;
  }
  layout.height += 2;
  return layout;
}
