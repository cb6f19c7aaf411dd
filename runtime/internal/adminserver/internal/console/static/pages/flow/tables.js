// The tables of an iceberg sink: how far each is behind, and why.
import { h } from '../../lib/dom.js';
import { ago, clip, count, dateTime, duration } from '../../lib/format.js';
import { paged, table } from '../../lib/table.js';
import { badge, panel } from '../../lib/ui.js';

/** @param {import('../../lib/router.js').Page} page @param {API.ComponentInstance[]} instances */
export function sinkTables(page, instances) {
  const all = instances.flatMap((i) => (i.tables ?? []).map((t) => ({ ...t, node: i.node })));
  return all.length > 0 && panel('Tables', null, table({
    ...paged(page, all, 10, {}),
    label: 'Tables', key: (t) => `${t.node}/${t.table}`,
    columns: [
      { label: 'Table', cell: (t) => h('span', { class: 'mono break' }, t.table) },
      instances.length > 1 && { label: 'Runs on', class: 'nowrap', cell: (t) => t.node },
      { label: 'State', cell: state },
      { label: 'Oldest uncommitted', numeric: true, cell: oldest },
      { label: 'Last commit', numeric: true, wide: true, cell: (t) => (t.lastCommit ? h('span', { title: dateTime(t.lastCommit) }, ago(t.lastCommit)) : 'not yet') },
      { label: 'Commits', numeric: true, wide: true, cell: (t) => count(t.commits) },
    ],
  }));
}

/** @param {API.TableStatus} t */
function state({ cause, warning, progress }) {
  const text = [cause, progress, warning].filter(Boolean).join('; ');
  return [cause ? badge('stalled', 'bad') : warning ? badge('warning', 'warn') : badge('ok', 'ok'), h('span', { class: 'muted break wide' }, ` ${clip(text, 300)}`)];
}

/** @param {API.TableStatus} t */
function oldest({ oldestUncommitted: at }) {
  return at ? h('span', { title: dateTime(at) }, duration(Math.max(0, Date.now() - Date.parse(at)) / 1000)) : 'none';
}
