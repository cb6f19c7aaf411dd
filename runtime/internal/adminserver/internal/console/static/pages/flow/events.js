// The drawer with the events that pass an edge. The URL names the edge, so that a link opens it too.
import { openTail } from '../../lib/tail.js';
import { openTap } from '../../lib/tap.js';

/** @typedef {import('./graph.js').Edge} Edge */

/** An edge to or from a topic shows the topic's records, and one inside an agent taps its source or sink. @param {Edge} edge @param {import('../../lib/router.js').Page} page */
function open({ from, to, topic }, page) {
  if (topic) return openTail({ topic });
  const [{ agent, category, name }, side] = to.category === 'sink' ? [to, ''] : from.category === 'source' ? [from, 'out'] : [to, 'in'];
  return openTap({
    node: agent?.sampleHost ?? agent?.node ?? '', agent: agent?.name ?? '', component: `${category}/${name}`,
    side: page.query.get('side') ?? side, where: page.query.get('where') ?? '', onChange: (state) => page.setQuery(state),
  });
}

/**
 * Returns a function that opens or closes the drawer as the URL says.
 * @param {import('../../lib/router.js').Page} page @returns {(edges: Edge[]) => void}
 */
export function eventDrawer(page) {
  /** @type {{id: string, close: () => void} | undefined} */
  let shown;
  return (edges) => {
    const id = page.query.get('edge');
    if (shown?.id === id) return;
    shown?.close();
    shown = undefined;
    const edge = edges.find((e) => e.id === id);
    if (!edge) return;
    const drawer = open(edge, page), mine = shown = { id: edge.id, close: drawer.close };
    drawer.signal.addEventListener('abort', () => shown === mine && page.setQuery({ edge: '', side: '', where: '' }));
  };
}
