// Turns the overview into what the picture shows: cards, and the edges between them.
import { bytes, compact, count, duration, percent, plural, unless } from '../../lib/format.js';
import { componentHref, severity, spreadOf, stateOf } from '../../lib/health.js';
import { href } from '../../lib/router.js';

/**
 * A source, channel, sink, topic or group.
 * @typedef {object} Card
 * @property {string} id
 * @property {string} category
 * @property {string} name
 * @property {string} tag its type or state, beside the name
 * @property {string} figure its main figure
 * @property {string} [aside] a lesser one
 * @property {string} href
 * @property {string} health
 * @property {string} reason
 * @property {number} rate
 * @property {API.AgentState} [agent]
 * @property {API.ComponentState} [component]
 * @property {API.TopicState} [topic]
 * @property {API.GroupState} [group]
 * @property {(Card | undefined)[]} [stages] of a folded agent: its sources, channels and sinks
 * @property {Edge[]} inputs
 * @property {Edge[]} outputs
 */
/** @typedef {{id: string, from: Card, to: Card, rate: number, topic?: string, lag?: number}} Edge */
/** @typedef {{state: API.AgentState, cards: Card[]}} Agent */
/** @typedef {{agents: Agent[], topics: Card[], groups: Card[], edges: Edge[], matchingAgents: number, rows?: Card[]}} Graph rows stand for the agents once it is folded */

/** A group has an edge from each of its topics; only the busiest are drawn. */
const groupEdgesMax = 8;

/** @param {API.Overview} overview @param {{filter: string, focus: string, limit: number}} view @returns {Graph} */
export function buildGraph(overview, { filter, focus, limit }) {
  const onPath = focus ? pathThrough(overview, focus) : () => true;
  const matching = (overview.agents ?? []).filter((a) => agentMatches(a, filter, overview.edges ?? []))
    .map((state) => ({ state, cards: (state.components ?? []).filter(onPath).map((c) => componentCard(state, c)) }))
    .filter((a) => a.cards.length || onPath(a.state));
  const agents = ranked(matching, (a) => [a.state.health, Math.max(0, ...a.cards.map((c) => c.rate))]).slice(0, limit);
  const [topics, groups] = [(overview.topics ?? []).map(topicCard), (overview.groups ?? []).map(groupCard)]
    .map((all) => ranked(all.filter(onPath), (c) => [c.health, c.rate]).slice(0, limit));
  const cards = new Map(cardsOf({ agents, topics, groups }).map((c) => [c.id, c]));

  /** @type {Edge[]} */
  const edges = [];
  for (const e of ranked(overview.edges ?? [], (e) => ['ok', e.rate])) {
    const from = cards.get(e.from), to = cards.get(e.to);
    if (from && to && !(to.group && to.inputs.length >= groupEdgesMax)) edges.push(connect({ ...e, id: `${e.from}>${e.to}` }, from, to));
  }
  return { agents, topics, groups, edges, matchingAgents: matching.length };
}

/** @param {Pick<Graph, 'agents' | 'topics' | 'groups' | 'rows'>} graph */
export const cardsOf = ({ rows, agents, topics, groups }) => [...(rows ?? agents.flatMap((a) => a.cards)), ...topics, ...groups];

/** @param {Omit<Edge, 'from' | 'to'>} figures @param {Card} from @param {Card} to @returns {Edge} */
export function connect(figures, from, to) {
  const edge = { ...figures, from, to };
  from.outputs.push(edge);
  to.inputs.push(edge);
  return edge;
}

/** The URL's `focus` for a topic, a group or an agent. An agent's does not depend on where it runs. @param {{id: string, agent?: API.AgentState}} card */
export const focusOf = ({ id, agent }) => (agent ? `agent:${agent.topology}/${agent.name}` : id);

/** @param {string} focus */
export const focusHref = (focus) => href('flow', { focus });

/** Its node, or how many run it: "19/20 hosts" if one fails or is silent. @param {API.AgentState} agent */
export function placeOf({ node, hosts, failingHosts, instances = 1 }) {
  if (hosts) return `${failingHosts ? `${count(hosts - failingHosts)}/` : ''}${plural(hosts, 'host')}`;
  return instances > 1 ? plural(instances, 'node') : node;
}

/** What is wrong with an agent whose components do not say so, such as a silent host. @param {API.AgentState} agent */
export const ownTrouble = ({ components, reason }) => (components ?? []).every((c) => c.health === 'ok') && reason;

/** Returns a test for being the focus, or upstream or downstream of it. @param {API.Overview} overview @param {string} focus */
function pathThrough({ agents, edges }, focus) {
  const chosen = (agents ?? []).filter((agent) => [focusOf({ id: agent.id, agent }), `topology:${agent.topology}`].includes(focus));
  /** @param {'from' | 'to'} near @param {'from' | 'to'} far */
  function reach(near, far) {
    const found = new Set([focus, ...chosen.flatMap((a) => [a, ...a.components ?? []]).map((c) => c.id)]);
    for (let size = 0; size < found.size;) {
      size = found.size;
      for (const edge of edges ?? []) if (found.has(edge[near])) found.add(edge[far]);
    }
    return found;
  }
  const upstream = reach('to', 'from'), downstream = reach('from', 'to');
  return (/** @type {{id: string}} */ { id }) => upstream.has(id) || downstream.has(id);
}

/** An agent also matches by the topics and groups that it uses. @param {API.AgentState} agent @param {string} filter @param {API.FlowEdge[]} edges */
function agentMatches(agent, filter, edges) {
  const components = agent.components ?? [];
  const names = [agent.name, ...components.flatMap((c) => [c.name, c.group ?? '', ...(c.topics ?? [])])];
  return names.some((name) => name.toLowerCase().includes(filter.toLowerCase())) ||
    edges.some((e) => e.topic && components.some((c) => c.id === e.from || c.id === e.to));
}

/**
 * Failing first, then busy. Rates count by their power of ten, so that cards do not swap places every second.
 * @template T @param {readonly T[]} list @param {(item: T) => [string, number]} measure its health and rate
 */
function ranked(list, measure) {
  /** @param {T} item */
  function rank(item) {
    const [health, rate] = measure(item);
    return 100 * severity({ health }) + (rate > 0.01 ? Math.ceil(Math.log10(rate)) + 3 : 0);
  }
  return list.map((item) => ({ item, rank: rank(item) })).sort((a, b) => b.rank - a.rank).map((r) => r.item);
}

/** @param {{id: string, name: string, health: string, reason?: string}} of */
const base = (of) => ({ id: of.id, name: of.name, health: of.health, reason: of.reason ?? '', inputs: [], outputs: [] });

/** @param {API.AgentState} agent @param {API.ComponentState} c @returns {Card} */
function componentCard(agent, c) {
  const card = {
    ...base(c), category: c.category, agent, component: c, rate: c.category === 'sink' ? c.outRate : c.inRate,
    tag: c.paused || c.blocked || ['STOPPED', 'DONE'].includes(c.state) ? stateOf(c) : c.kind.split('.').at(-1) ?? '',
    reason: [spreadOf(c, agent.instances), c.reason].filter(Boolean).join(': '),
    href: componentHref(agent.topology, c.path, agent.instances ? '' : agent.node),
  };
  if (c.category === 'channel') {
    const age = c.size > 0 && c.oldestSeconds >= 2 ? ` · ${duration(c.oldestSeconds)}` : '';
    return { ...card, figure: `${compact(c.size)}${c.capacity > 0 ? ` of ${compact(c.capacity)}` : ' held'}`, aside: `${percent(c.fill)}${age}` };
  }
  const aside = c.deadLetters ? `${compact(c.deadLetters)} dead` : c.dropped ? `${compact(c.dropped)} dropped` : c.restarts ? plural(c.restarts, 'restart') : '';
  return { ...card, figure: c.category === 'source' ? `${compact(c.in)} in` : `${compact(c.out)} out`, aside };
}

/** @param {API.TopicState} t @returns {Card} */
function topicCard(t) {
  return {
    ...base(t), category: 'topic', topic: t, rate: t.rate, href: href(['topics', t.name]),
    tag: `${count(t.partitions)} × ${t.replicas}`, figure: `${compact(unless(t.sizeUnknown, t.records))} ${t.records === 1 ? 'record' : 'records'}`,
    aside: bytes(unless(t.sizeUnknown, t.bytes)),
  };
}

/** @param {API.GroupState} g @returns {Card} */
function groupCard(g) {
  return {
    ...base(g), category: 'group', group: g, rate: g.rate, href: href(['groups', g.name]),
    tag: g.stalled ? 'stalled' : /^(stable|empty)$/i.test(g.state) ? plural(g.members, 'member') : /rebalanc|assign|reconcil/i.test(g.state) ? 'rebalancing' : g.state.toLowerCase(),
    figure: `lag ${compact(unless(g.lagUnknown, g.lag))}`, aside: g.lag > 0 && g.lagSeconds > 0 ? duration(unless(g.lagUnknown, g.lagSeconds)) : '',
  };
}
