// Folds a large graph: each agent, or each topology, becomes one card of one line.
import { compact, plural, rate } from '../../lib/format.js';
import { severity, spreadOf, stateOf } from '../../lib/health.js';
import { connect, focusHref, focusOf, placeOf } from './graph.js';

/** @typedef {import('./graph.js').Agent} Agent */
/** @typedef {import('./graph.js').Card} Card */
/** @typedef {import('./graph.js').Graph} Graph */

/** @param {Graph} graph @param {boolean} byTopology @returns {Graph} */
export function fold(graph, byTopology) {
  /** @type {Map<Card, Card>} what stands for each card */
  const folded = new Map();
  /** @type {Map<string, Agent[]>} */
  const sets = new Map();
  for (const agent of graph.agents) {
    const id = byTopology ? `topology:${agent.state.topology}` : agent.state.id;
    sets.set(id, [...(sets.get(id) ?? []), agent]);
  }
  const rows = [...sets].map(([id, agents]) => {
    const row = rowOf(id, agents, byTopology);
    for (const card of agents.flatMap((a) => a.cards)) folded.set(card, row);
    return row;
  });
  const [topics, groups] = [graph.topics, graph.groups].map((cards) => cards.map((card) => {
    const copy = { ...card, inputs: [], outputs: [] };
    folded.set(card, copy);
    return copy;
  }));
  /** @type {import('./graph.js').Edge[]} */
  const edges = [];
  for (const edge of graph.edges) {
    const from = folded.get(edge.from), to = folded.get(edge.to), same = from?.outputs.find((e) => e.to === to);
    if (same) same.rate += edge.rate;
    else if (from && to && from !== to) edges.push(connect(edge, from, to));
  }
  return { ...graph, rows: arrange(rows), topics, groups, edges };
}

/** Whether a topic that a row writes, or one of its groups, needs attention. @param {Card} row */
const troubleAhead = (row) => row.outputs.some(({ to }) => severity(to) || to.outputs.some((e) => e.to.group && severity(e.to)));

/** What needs attention comes first. Of the rest, the writers of a topic are neighbours, so that their edges cross no others. @param {Card[]} rows the worst first */
function arrange(rows) {
  const healthy = rows.filter((row) => !severity(row)).sort((a, b) => Number(troubleAhead(b)) - Number(troubleAhead(a)));
  const destinations = healthy.map((row) => row.outputs[0]?.to ?? row);
  return [...rows.filter(severity), ...[...new Set(destinations)].flatMap((to) => healthy.filter((_, i) => destinations[i] === to))];
}

/** @param {string} id @param {Agent[]} agents the worst first @param {boolean} byTopology @returns {Card} */
export function rowOf(id, agents, byTopology) {
  const [{ state }] = agents, cards = agents.flatMap((a) => a.cards), href = focusHref(byTopology ? id : focusOf({ id, agent: state }));
  return {
    id, href, category: byTopology ? 'topology' : 'agent', name: byTopology ? state.topology : state.name, health: state.health, reason: state.reason ?? '',
    tag: agents.length > 1 ? plural(agents.length, 'agent') : placeOf(state), figure: '', rate: 0, inputs: [], outputs: [],
    stages: ['source', 'channel', 'sink'].map((category) => stageOf(cards.filter((c) => c.category === category), href)),
  };
}

/** All sources, channels or sinks of a row, as the worst of them with their sum. @param {Card[]} cards @param {string} href of the row @returns {Card | undefined} */
function stageOf(cards, href) {
  const [worst] = cards.toSorted((a, b) => severity(b) - severity(a)), c = worst?.component;
  if (!c) return undefined;
  const total = cards.reduce((sum, card) => sum + (c.category === 'channel' ? card.component?.size ?? 0 : card.rate), 0);
  const stage = { ...worst, figure: c.category === 'channel' ? `${compact(total)} held` : rate(total) };
  if (c.health !== 'ok') return { ...stage, tag: `${stateOf(c)} ${spreadOf(c, worst.agent?.instances).replace('on ', '').replace(' of ', '/')}`.trim() };
  if (cards.length > 1) return { ...stage, href, name: cards.map((card) => card.name).join(', '), tag: plural(cards.length, c.category) };
  const topic = worst.inputs.find((e) => e.topic)?.topic;
  return topic ? { ...stage, tag: `← ${topic}` } : stage;
}
