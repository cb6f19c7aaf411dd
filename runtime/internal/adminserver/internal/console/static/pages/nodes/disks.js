// The disks of one node.
import { get } from '../../lib/api.js';
import { h } from '../../lib/dom.js';
import { bytes, count, percent } from '../../lib/format.js';
import { poll } from '../../lib/poll.js';
import { table } from '../../lib/table.js';
import { badge, errorState, loading, meter, panel } from '../../lib/ui.js';

/** Polls the disks, and returns a function that draws them. @param {string} node @param {{signal: AbortSignal, draw: () => void}} options */
export function watchDisks(node, { signal, draw }) {
  /** @type {API.DiskList | undefined} */
  let list;
  /** @type {unknown} */
  let error;
  const poller = poll(async (request) => {
    list = await get('/api/v1/disks', {}, { signal: request });
    error = undefined;
    draw();
  }, { signal, every: 3000, onError: (e) => { error = e; draw(); } });
  return () => panel('Disks', null, [errorState(error, poller.refresh), list ? diskTable(list, node) : !error && loading()]);
}

/** A bar of the used space, and what is free. @param {number} free @param {number} total */
export function space(free, total) {
  if (!total) return '–';
  const used = 1 - free / total;
  return h('span', { class: 'nodes-disk', title: `${percent(used)} of ${bytes(total)} used` },
    meter(used, 'Disk used'), h('span', { class: 'nowrap' }, `${bytes(free)} free`));
}

/** @param {API.DiskList} list @param {string} node */
function diskTable(list, node) {
  return table({
    label: 'Disks', rows: (list.disks ?? []).filter((d) => d.node === node), key: (d) => d.dir,
    empty: list.unanswered?.[node] ?? 'The cluster has no such node.',
    rowClass: (d) => d.state === 'offline' && 'bad',
    columns: [
      { label: 'Directory', class: 'nodes-dir', cell: (d) => [d.dir, h('div', { class: 'muted' }, d.drainBlocked ?? d.reason)] },
      { label: 'State', cell: state },
      { label: 'Replicas', numeric: true, wide: true, cell: (d) => count(d.replicas) },
      { label: 'Data', numeric: true, wide: true, cell: (d) => bytes(d.usedBytes) },
      { label: 'Volume', cell: (d) => space(d.freeBytes, d.sizeBytes) },
    ],
  });
}

/** @param {API.Disk} d */
function state(d) {
  const failing = d.state === 'offline' || (d.main && d.state === 'full');
  return h('span', { class: 'nodes-state' },
    badge(d.state, failing ? 'bad' : d.state === 'ok' ? 'ok' : 'warn'),
    d.main && badge('main', 'info', 'It has the index and the metadata'),
    d.cordoned && badge('cordoned', 'neutral', 'It gets no new replicas'),
    d.draining && badge(d.replicas ? 'draining' : 'drained', 'warn'));
}
