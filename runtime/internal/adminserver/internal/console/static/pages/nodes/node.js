// The disks and the last hour of one node.
import { h, render } from '../../lib/dom.js';
import { bytes, rate } from '../../lib/format.js';
import { errorChart, watchHistory } from '../../lib/history.js';
import { href } from '../../lib/router.js';
import { pageHeader } from '../../lib/ui.js';
import { watchDisks } from './disks.js';

/** @param {import('../../lib/router.js').Page} page @param {string} node */
export function mountNode(page, node) {
  const history = watchHistory({ of: `node:${node}`, node }, [
    { title: 'Rate', format: rate, lines: { 'Written to its partitions': (s) => s.in, 'Delivered by its sinks': (s) => s.out } },
    { title: 'Backlog', lines: { 'Events in its channels': (s) => s.backlog } },
    { ...errorChart, title: 'Errors of its sources and sinks' },
    { title: 'Disk', format: bytes, lines: { Used: (s) => s.bytes } },
  ], { signal: page.signal, draw });
  const disks = watchDisks(node, { signal: page.signal, draw });

  function draw() {
    render(page.root,
      pageHeader(node, { crumbs: [{ label: 'Nodes', href: href('nodes') }], actions: h('a', { class: 'button', href: href('actors', { node }) }, 'Actors') }),
      disks(),
      history());
  }

  page.setTitle(node);
  draw();
}
