// The files of a source on one node or host, and what is unread.
import { get } from '../../lib/api.js';
import { h } from '../../lib/dom.js';
import { ago, bytes, count, dateTime, plural } from '../../lib/format.js';
import { watch } from '../../lib/poll.js';
import { table } from '../../lib/table.js';
import { badge, errorState, loading, notice, panel } from '../../lib/ui.js';

const limit = 200;
const pageSize = 10;
/** A busy source has this much unread now and then, which is no reason to turn to it. */
const passingBytes = 1 << 20;

/** Whether a component is a source with a list of files. @param {API.ComponentState} c */
export const readsFiles = (c) => c.category === 'source' && (['taildir', 'spooldir', 'journald'].includes(c.kind) || Boolean(c.unreadBytes));

/** @param {string} path @param {AbortSignal} signal @param {() => void} redraw */
export function sourceFiles(path, signal, redraw) {
  let node = '';
  let offset = 0;
  let following = new AbortController();
  /** @type {{data?: API.SourceFiles, error?: unknown, refresh: () => void}} */
  let poller;

  /** @param {string} name */
  function follow(name) {
    following.abort();
    following = new AbortController();
    node = name;
    offset = 0;
    poller = watch((round) => get('/api/v1/component/files', { path, node: name, limit }, { signal: round }),
      { signal: AbortSignal.any([signal, following.signal]), draw: redraw });
  }

  /** @param {number} to */
  function turnTo(to) {
    offset = to;
    redraw();
  }

  /** @param {API.ComponentInstance[]} instances the one that is furthest behind is shown */
  function draw(instances) {
    const shown = instances.find((i) => i.node === node);
    const behind = instances.reduce((most, i) => ((i.unreadBytes ?? 0) > (most.unreadBytes ?? 0) ? i : most));
    const unread = behind.unreadBytes ?? 0;
    const matters = unread > 0 && (behind.health !== 'ok' || unread > passingBytes);
    if (!shown || (!shown.unreadBytes && matters)) follow(behind.node);
    const { data, error, refresh } = poller;
    const totals = data?.listed && h('span', { class: 'muted' }, summaryOf(data));
    return panel(`Files on ${node}`, { key: 'files', actions: totals },
      errorState(error, refresh),
      data?.emptyGroups && notice('info', `File groups that match no file: ${data.emptyGroups.join(', ')}`),
      data ? fileTable(data, offset, turnTo) : !error && loading());
  }

  return { draw };
}

/** @param {API.SourceFiles} list */
function summaryOf({ count: all, unreadBytes, files }) {
  const listed = files?.length ?? 0;
  return `${bytes(unreadBytes)} unread in ${plural(all, 'file')}${listed < all ? `; the first ${count(listed)} are listed` : ''}`;
}

/** @param {API.SourceFiles} list @param {number} wanted the offset, if the list is still that long @param {(offset: number) => void} onPage */
function fileTable({ listed, files: all }, wanted, onPage) {
  const files = all ?? [];
  const offset = wanted < files.length ? wanted : 0;
  return table({
    label: 'Files', rows: files.slice(offset, offset + pageSize),
    paging: { offset, limit: pageSize, total: files.length, onPage },
    empty: listed ? 'No file matches or waits.' : 'The source is not running, so it lists no files.',
    columns: [
      { label: 'File', cell: (f) => [h('span', { class: 'mono flow-file' }, f.path), f.note && [' ', badge(f.note, f.unreadBytes ? 'warn' : 'neutral')]] },
      { label: 'Size', numeric: true, cell: (f) => h('span', { title: plural(f.sizeBytes, 'byte') }, bytes(f.sizeBytes)) },
      { label: 'Unread', numeric: true, cell: (f) => h('span', { title: plural(f.unreadBytes, 'byte') }, bytes(f.unreadBytes)) },
      { label: 'Modified', numeric: true, wide: true, cell: (f) => h('span', { title: dateTime(f.modified) }, ago(f.modified)) },
    ],
  });
}
