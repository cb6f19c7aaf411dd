// What the list and a topic's page both show.
import { h } from '../../lib/dom.js';
import { count } from '../../lib/format.js';
import { badge, nodeColor } from '../../lib/ui.js';

/** @param {API.TopicState} t */
export function health(t) {
  if (t.offline) return badge(`${count(t.offline)} offline`, 'bad', t.reason);
  if (t.underReplicated) return badge(`${count(t.underReplicated)} under-replicated`, 'warn', t.reason);
  return t.health === 'ok' ? badge('healthy', 'ok') : badge(t.health, t.health === 'error' ? 'bad' : 'warn', t.reason);
}

/** @param {API.TopicBroker[]} brokers @param {number} id */
export function brokerName(brokers, id) {
  return id < 0 ? 'no leader' : brokers.find((b) => b.number === id)?.name ?? `node ${id}`;
}

const lanesMax = 24;

/** A bar for each of the first partitions, in the colour of its leader. @param {API.TopicState} t @param {API.TopicBroker[]} brokers */
export function leaderLanes(t, brokers) {
  const leaders = t.leaders?.slice(0, lanesMax) ?? [];
  const label = `Leaders: ${leaders.map((id) => brokerName(brokers, id)).join(', ')}`;
  return h('span', { class: 'topics-lanes muted', role: 'img', 'aria-label': label, title: label },
    leaders.map((id) => h('i', { style: { background: nodeColor(id) } })), t.partitions > leaders.length && '…');
}

/** The first row of the page that the URL names. @param {import('../../lib/router.js').Page} page */
export function offsetIn(page) {
  return Math.max(0, parseInt(page.query.get('offset') ?? '', 10) || 0);
}
