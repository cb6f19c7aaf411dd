// The message browser. The URL holds where it reads (from, at, cursor, dir), what it selects, and the open record.
import { h, render } from '../../lib/dom.js';
import { count, plural } from '../../lib/format.js';
import { recordId, recordTable, scanWarnings } from '../../lib/records.js';
import { withQuery } from '../../lib/router.js';
import { Tail } from '../../lib/tail.js';
import { button, emptyState, errorState, loading, meter, segmented } from '../../lib/ui.js';
import { clientLines } from './clients.js';
import { exportRecords } from './export.js';
import { oldestFirst, queryForm, recordsQuery } from './query.js';
import { openRecord } from './record.js';
import { Search } from './search.js';

const views = [{ id: '', label: 'Auto' }, { id: 'text', label: 'Text' }, { id: 'json', label: 'JSON' }, { id: 'hex', label: 'Hex' }];

/** @param {import('./topic.js').TabContext} context */
export function mountMessages({ page, topic, root, signal, detail }) {
  /** @type {Tail | Search} */
  let source;
  let reading = '';
  let ended = new AbortController();
  /** @type {{id: string, close: () => void} | undefined} */
  let drawer;
  const query = () => recordsQuery(topic, page.query, detail().topic.partitions);
  const filtered = () => page.query.has('text') || page.query.has('filter');
  /** @param {string} cursor @param {string} dir */
  const pageAt = (cursor, dir) => ({ from: page.query.get('from') ?? 'newest', cursor, dir, record: '' });

  function restart() {
    ended.abort();
    ended = new AbortController();
    const q = query(), until = AbortSignal.any([signal, ended.signal]);
    reading = JSON.stringify(q);
    source = q.direction ? new Search(q, until, draw) : new Tail(q, until, draw);
  }

  function onQuery() {
    if (JSON.stringify(query()) !== reading) restart();
    showRecord(page.query.get('record') ?? '');
    draw();
  }

  /** @param {string} id */
  function showRecord(id) {
    if (id === (drawer?.id ?? '')) return;
    const before = drawer;
    drawer = undefined;
    before?.close();
    if (!id) return;
    const [partition, offset] = id.split(':');
    const opened = openRecord({ topic, partition, offset, isolation: page.query.get('isolation') }, page.query.get('view'));
    const mine = drawer = { id, close: opened.close };
    opened.signal.addEventListener('abort', () => drawer === mine && !signal.aborted && page.setQuery({ record: '' }));
  }

  /** @param {import('../../lib/records.js').Row[]} rows @param {import('../../lib/dom.js').Child} footer @param {() => void} [onTouch] */
  function records(rows, footer, onTouch) {
    return recordTable({
      rows, onTouch, view: page.query.get('view') ?? '', selected: page.query.get('record'), link: (r) => withQuery({ record: recordId(r) }),
      footer: h('div', { class: 'pager' }, footer),
    });
  }

  /** @param {string} label @param {'older' | 'newer'} dir @param {API.RecordPage | undefined} end */
  function turn(label, dir, end) {
    const more = dir === 'older' ? end?.before : end?.after;
    return button(label, () => end && page.setQuery(pageAt(end[dir], dir), { push: true }), { small: true, disabled: !more });
  }

  /** @param {API.RecordPage} any */
  function nothingThere(any) {
    const whole = !any.before && !any.after && !any.scanned && !any.unavailable && !page.query.has('partition');
    return whole && !filtered() && [emptyState('This topic is empty', 'Produce a record with the button above, or with a client:'), clientLines(detail())];
  }

  /** @param {Tail} tail */
  function live(tail) {
    const oldest = tail.pages.at(-1);
    if (!oldest) return !tail.error && loading();
    const rows = tail.rows((cursor) => withQuery(pageAt(cursor, 'older')));
    if (rows.length) return records(rows, [h('span', { class: 'muted' }, 'Newest first'), turn('Older', 'older', oldest)], tail.pause);
    return nothingThere(oldest) || emptyState(filtered() ? 'No match yet' : 'No records yet',
      `${plural(oldest.scanned, 'offset')} scanned. New records appear here as they are written.`,
      oldest.before > 0 && turn(`Search the ${count(oldest.before)} older ones`, 'older', oldest));
  }

  /** @param {Search} search */
  function found(search) {
    if (!search.last) return search.running ? loading('Reading…') : null;
    const { older, newer } = search.ends, ascending = oldestFirst(page.query);
    const turns = [turn('Newer', 'newer', newer), turn('Older', 'older', older)];
    if (ascending) turns.reverse();
    if (search.records.length) {
      const rows = ascending === search.backwards ? search.records.toReversed() : search.records;
      return records(rows, [h('span', { class: 'muted' }, `${ascending ? 'Oldest' : 'Newest'} first`), ...turns]);
    }
    if (search.unfinished) return emptyState('No match so far');
    return nothingThere(search.last) || emptyState(filtered() ? 'No record matches' : 'No records here',
      `The scan reached the ${search.backwards ? 'start' : 'end'} of the topic.`, h('div', { class: 'row' }, turns));
  }

  /** @param {Search} search */
  function progress(search) {
    const { scanned, remaining, running, unfinished } = search;
    const text = filtered() ? `${plural(search.records.length, 'match', 'matches')} in ${plural(scanned, 'offset')}` : plural(search.records.length, 'record');
    return [
      running ? button('Stop', search.stop) : unfinished && button('Continue', search.run, { kind: 'primary' }),
      unfinished && meter(scanned / (scanned + remaining), 'Scanned', 'info'),
      h('span', { class: 'muted', role: 'status' }, search.last && `${text}${unfinished ? `, ${count(remaining)} to go` : ''}`),
    ];
  }

  function draw() {
    if (signal.aborted) return;
    render(root,
      queryForm(page, detail().topic.partitions, () => { restart(); draw(); }),
      h('div', { class: 'toolbar' },
        source instanceof Tail ? source.controls() : progress(source),
        h('span', { class: 'grow' }),
        segmented('Show values as', views, page.query.get('view') ?? '', (view) => page.setQuery({ view })),
        button('Export', () => exportRecords(topic, query()))),
      source instanceof Tail ? source.warnings()
        : [errorState(source.error, source.run), ...scanWarnings({ unavailable: source.last?.unavailable, unreadable: source.unreadable, problem: source.problem })],
      source instanceof Tail ? live(source) : found(source));
  }

  signal.addEventListener('abort', () => drawer?.close());
  onQuery();
  return onQuery;
}
