// The letters of one queue.
import { get, post } from '../../lib/api.js';
import { visible } from '../../lib/bytes.js';
import { h, render } from '../../lib/dom.js';
import { formValues } from '../../lib/form.js';
import { ago, bytes, clip, count, dateTime, plural } from '../../lib/format.js';
import { poll } from '../../lib/poll.js';
import { preview } from '../../lib/records.js';
import { href, withQuery } from '../../lib/router.js';
import { needsAdmin } from '../../lib/session.js';
import { table } from '../../lib/table.js';
import { badge, button, emptyState, errorState, loading, meter, notice, pageHeader, stats } from '../../lib/ui.js';
import { purge, redrive } from './actions.js';
import { openLetter, shownBody } from './letter.js';

const pageSize = 50;
const previewBytes = 200;

/** @param {import('../../lib/router.js').Page} page @param {string} node @param {string} name */
export function mountQueue(page, node, name) {
  /** @type {API.DeadLetterQueue | undefined} */
  let queue;
  /** @type {API.DeadLetterPage | undefined} */
  let letters;
  /** @type {unknown} */
  let error;
  /** @type {{id: string, close: () => void} | undefined} */
  let drawer;
  /** @type {Set<string>} */
  const selected = new Set();
  let loaded = '', searched = 0, answered = false;
  const param = (/** @type {string} */ key) => page.query.get(key) ?? '';
  const filter = () => ({ where: param('where'), code: param('code') });
  const position = () => JSON.stringify([filter(), param('cursor')]);
  let shown = position();

  /** Reading letters is audited, so they are read again only when this page of them may have changed. @param {API.DeadLetterQueue} q */
  const version = (q) => JSON.stringify([q.redriven, q.purged, !letters?.next && [q.letters, q.modified]]);

  /** A filter can leave pages empty. @param {AbortSignal} signal */
  async function search(signal) {
    let cursor = param('cursor'), filterErrors = 0, filterError;
    for (searched = 0; ; draw()) {
      /** @type {API.DeadLetterPage} */
      const found = await get('/api/v1/dlq/letters', { node, queue: name, ...filter(), cursor, limit: pageSize, maxBody: previewBytes }, { signal });
      filterErrors += found.filterErrors;
      filterError ??= found.filterError;
      if (found.letters?.length || !found.next) return { ...found, filterErrors, filterError };
      cursor = found.next;
      searched += found.scanned;
    }
  }

  const poller = poll(async (signal) => {
    /** @type {API.DeadLetterQueues} */
    const here = await get('/api/v1/dlq', { node }, { signal });
    queue = here.queues?.find((q) => q.name === name);
    answered = true;
    if (queue && !needsAdmin() && loaded !== version(queue)) {
      letters = await search(signal);
      loaded = version(queue);
      for (const id of selected) if (!letters.letters?.some((l) => l.id === id)) selected.delete(id);
    }
    error = undefined;
    draw();
    syncDrawer();
  }, { signal: page.signal, every: 1000, onError: (e) => { error = e; draw(); } });

  function reload() {
    loaded = '';
    poller.refresh();
  }

  function syncDrawer() {
    const id = param('letter');
    if (id === (drawer?.id ?? '') || !queue) return;
    drawer?.close();
    drawer = undefined;
    if (!id || needsAdmin()) return;
    const opened = openLetter(queue, id, reload);
    drawer = { id, close: opened.close };
    opened.signal.addEventListener('abort', () => !page.signal.aborted && param('letter') === id && page.setQuery({ letter: '' }));
  }

  /** @param {API.DeadLetterQueue} q */
  function actions(q) {
    const selection = selected.size ? { ids: [...selected] } : filter();
    const scope = selected.size ? `${count(selected.size)} selected` : param('where') || param('code') ? 'matching' : 'all';
    const disabled = needsAdmin() || (q.job?.state === 'running' && `A ${q.job.action} is running.`) || (!q.letters && 'The queue is empty.');
    return [
      button(`Redrive ${scope}`, () => redrive(q, selection).then(reload), { kind: 'primary', disabled }),
      button(`Purge ${scope}`, () => purge(q, selection).then(reload), { kind: 'danger', disabled }),
    ];
  }

  const filterForm = () => h('form', {
    class: 'toolbar', role: 'search',
    onsubmit(event) {
      event.preventDefault();
      page.setQuery({ where: formValues(/** @type {HTMLFormElement} */ (event.currentTarget)).where.trim(), cursor: '' }, { push: true });
    },
  },
  h('input', {
    type: 'search', name: 'where', class: 'grow mono', 'aria-label': 'Filter', value: param('where'), autocomplete: 'off', spellcheck: 'false',
    placeholder: 'Filter, as in body contains "order"',
  }),
  h('button', { type: 'submit', class: 'button' }, 'Filter'),
  param('code') && button(`code: ${visible(param('code'))} ×`, () => page.setQuery({ code: '', cursor: '' }), { label: 'Show all codes' }));

  /** @param {API.DeadLetterPage} found */
  function letterTable(found) {
    const filtered = param('where') || param('code');
    /** @param {API.DeadLetter} l */
    const tick = (l) => h('input', {
      type: 'checkbox', 'aria-label': `Select ${l.id}`, checked: selected.has(l.id),
      onchange() { if (!selected.delete(l.id)) selected.add(l.id); draw(); },
    });
    // A crash can leave one id twice.
    const rows = (found.letters ?? []).map((l, i, all) => ({ ...l, key: `${l.id}/${all.findIndex((o) => o.id === l.id) === i ? '' : i}` }));
    return [
      found.filterErrors > 0 && notice('warn', `The filter failed on ${plural(found.filterErrors, 'letter')}, which it does not match: ${visible(found.filterError ?? '')}`),
      table({
        label: 'Letters', rows, key: (l) => l.key, rowClass: (l) => selected.has(l.id) && 'selected',
        empty: filtered ? emptyState('No letter matches', 'Change or clear the filter.') : emptyState(param('cursor') ? 'No further letters' : 'The queue is empty'),
        columns: [
          { label: 'Select', hideLabel: true, class: 'dlq-fit nowrap', cell: tick },
          { label: 'Letter', class: 'dlq-fit nowrap mono', cell: (l) => h('a', { href: withQuery({ letter: l.id }), 'aria-label': `Letter ${l.id}` }, l.id.slice(0, 8), h('span', { class: 'wide' }, l.id.slice(8))) },
          { label: 'Time', wide: true, class: 'dlq-fit nowrap muted', cell: (l) => dateTime(l.time) },
          {
            label: 'Code', wide: true, class: 'dlq-fit nowrap',
            cell: (l) => [h('a', { href: withQuery({ code: l.code, cursor: '' }), title: 'Show only this code' }, clip(visible(l.code), 40)),
              l.redrives > 0 && [' ', badge(`redriven ${l.redrives}×`, 'warn')], l.edited && [' ', badge('edited', 'info')]],
          },
          { label: 'Reason', class: 'dlq-text', cell: (l) => h('span', { class: 'records-text', title: clip(visible(l.reason), 400) }, clip(visible(l.reason), 200)) },
          { label: 'Body', class: 'dlq-text mono', cell: (l) => l.withheld ? badge('withheld', 'info') : preview(shownBody(l)) },
        ],
      }),
      (found.next || param('cursor')) && h('div', { class: 'pager' },
        button('Oldest', () => page.setQuery({ cursor: '' }, { push: true }), { small: true, disabled: !param('cursor') }),
        button('Next', () => page.setQuery({ cursor: found.next }, { push: true }), { small: true, disabled: !found.next })),
    ];
  }

  function draw() {
    render(page.root,
      pageHeader(name, { crumbs: [{ label: 'Dead letters', href: href('dead-letters') }], summary: queue && `${queue.category} on ${node}`, actions: queue && actions(queue) }),
      queue && summary(queue, poller.refresh),
      queue && (needsAdmin() ? emptyState('Letters are for admins', 'They hold the events themselves. Log in as an admin to read, edit, redrive or purge them.') : filterForm()),
      errorState(error, reload),
      answered && !queue ? emptyState('No dead letters', `${node} has no queue ${name}. A queue begins with its first letter.`)
        : letters ? letterTable(letters) : !error && !(queue && needsAdmin()) && loading(searched ? `Searched ${plural(searched, 'letter')}…` : undefined));
  }

  page.setTitle(name);
  page.onQuery(() => {
    if (shown !== position()) {
      [shown, letters, error] = [position(), undefined, undefined];
      selected.clear();
      reload();
    }
    draw();
    syncDrawer();
  });
  draw();
}

/** @param {API.DeadLetterQueue} q @param {() => void} refresh */
function summary(q, refresh) {
  return [
    stats([
      { label: 'Letters', value: count(q.letters) },
      { label: q.maxBytes ? `Size, of ${bytes(q.maxBytes)}` : 'Size', value: bytes(q.bytes), tone: q.full ? 'bad' : undefined },
      { label: 'Redriven', value: count(q.redriven), hint: 'Since the node started' },
      { label: 'Purged', value: count(q.purged), hint: 'Since the node started' },
      q.discarded > 0 && { label: 'Discarded', value: count(q.discarded), tone: 'bad', hint: 'Since the node started' },
    ]),
    q.error && notice('bad', `The queue cannot be read: ${q.error}`),
    q.full && notice('bad', `The queue is full, and ${q.discards ? 'discards new letters' : `holds up its ${q.category}`}. Redrive or purge letters, or raise deadLetter.maxBytes.`),
    q.job && jobNotice(q.job, q.node, refresh),
  ];
}

/** @param {API.DeadLetterJob} job @param {string} node @param {() => void} refresh */
function jobNotice(job, node, refresh) {
  const into = job.target ? ` into ${job.target}` : '';
  if (job.state === 'running') {
    const stop = () => post('/api/v1/dlq/cancel', { id: job.id }, { query: { node } }).then(refresh);
    return notice(job.waiting ? 'warn' : 'info', h('div', { class: 'row' },
      meter(job.scanned / job.total, 'Progress', 'info'),
      h('span', { class: 'grow' }, `${job.action === 'purge' ? 'Purging' : 'Redriving'}${into}: ${count(job.scanned)} of ${plural(job.total, 'letter')} read${job.action === 'purge' ? '' : `, ${count(job.done)} done`}.`,
        job.waiting && ' Waiting for room or delivery: is the sink failing?'),
      button('Stop', stop, { small: true, disabled: needsAdmin() })));
  }
  return notice(job.error ? 'bad' : job.skipped || job.returned || job.state !== 'done' ? 'warn' : 'ok',
    `${job.action === 'purge' ? 'Purged' : 'Redrove'} ${plural(job.done, 'letter')}${into}, ${ago(job.finished)}.`,
    Boolean(job.duplicates) && ` Dropped as duplicates: ${count(job.duplicates ?? 0)}.`,
    job.returned > 0 && ` ${count(job.returned)} failed again and came back.`,
    job.state === 'cancelled' && ' It was stopped.', job.error && ` Then it failed: ${job.error}.`,
    job.skipped > 0 && ` ${count(job.skipped)} could not be sent and stayed; the first is ${job.skipReason}.`);
}
