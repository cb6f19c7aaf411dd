// The tab with a topic's last hour.
import { render } from '../../lib/dom.js';
import { bytes, rate } from '../../lib/format.js';
import { errorChart, watchHistory } from '../../lib/history.js';

/** @param {import('./topic.js').TabContext} context */
export function mountHistory({ topic, root, signal }) {
  const history = watchHistory({ of: `topic:${topic}` }, [
    { title: 'Rate', format: rate, lines: { Written: (s) => s.in } },
    { title: 'Backlog', lines: { 'Lag of all groups': (s) => s.backlog } },
    { ...errorChart, title: 'Offline or under-replicated', lines: { Partitions: (s) => s.errors } },
    { title: 'Size', format: bytes, lines: { 'One replica': (s) => s.bytes } },
  ], { signal, draw });

  function draw() {
    render(root, history());
  }
  return draw;
}
