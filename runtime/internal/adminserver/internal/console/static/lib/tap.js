// The drawer that shows a sample of the events passing a source, channel or sink.
import { ApiError, get, post } from './api.js';
import { openDrawer } from './dialog.js';
import { h, render } from './dom.js';
import { formValues, textField } from './form.js';
import { bytes, clip, count, time } from './format.js';
import { poll } from './poll.js';
import { needsAdmin } from './session.js';
import { schemaBadge } from './records.js';
import { badge, button, emptyState, errorState, loading, notice, segmented, stats } from './ui.js';

const kept = 100; // events in the list
const rate = 10; // a second: more cannot be read
const previewMax = 400; // characters

/** @type {Record<string, Record<string, string>>} */
const sideLabels = {
  source: { in: 'Before interceptors', out: 'After interceptors' },
  channel: { in: 'Put by sources', out: 'Taken by sinks' },
};

/**
 * Opens the drawer. `component` is "source/r1", "channel/c1", "sink/k1", or a name that is unique in its agent.
 * `onChange` hears of a new side or filter, for the URL.
 * @param {{node: string, agent: string, component: string, side?: string, where?: string,
 *   onChange?: (state: {side: string, where: string}) => void}} target
 */
export function openTap({ node, agent, component, side = '', where = '', onChange }) {
  const drawer = openDrawer(`Tap ${agent}/${component} on ${node}`);
  if (needsAdmin()) {
    render(drawer.body, emptyState('Only admins can see events', needsAdmin()));
    return drawer;
  }
  /** @type {API.TapOpened | undefined} the open tap */
  let tap;
  /** @type {API.TapComponent | undefined} */
  let known;
  /** @type {API.TapPage | undefined} */
  let page;
  /** @type {(API.TapEvent & {key: string})[]} newest first */
  let events = [];
  /** @type {unknown} */
  let error;
  let paused = false, ended = false;

  function close() {
    if (tap) post('/api/v1/tap/close', { id: tap.id }, { query: { node } }).catch(() => {}); // or it ends by itself
    tap = undefined;
  }

  function restart() {
    close();
    [page, error, paused, ended] = [undefined, undefined, false, false];
    poller.refresh();
    draw();
  }

  /** @param {{side?: string, where?: string}} change */
  function retarget(change) {
    ({ side, where } = { side, where, ...change });
    events = [];
    onChange?.({ side, where });
    restart();
  }

  function togglePause() {
    if (paused) return restart();
    paused = true;
    close();
    poller.refresh();
    draw();
  }

  /** @param {AbortSignal} signal */
  async function load(signal) {
    if (paused || ended) return;
    if (!tap) {
      // Not aborted, so that the tap can be closed whatever has happened meanwhile.
      tap = /** @type {API.TapOpened} */ (await post('/api/v1/tap/open', { component: `${agent}/${component}`, side, where, rate }, { query: { node } }));
      if (signal.aborted) return close();
      [known, side, page] = [tap.component, tap.side, undefined];
    }
    const { id } = tap;
    const next = /** @type {API.TapPage} */ (await get('/api/v1/tap/events', { node, id, cursor: page?.cursor, wait: page ? '1s' : '200ms' }, { signal }));
    events = [...(next.events ?? []).map((e) => ({ ...e, key: `${id}/${e.seq}` })).reverse(), ...events].slice(0, kept);
    [page, error, ended] = [next, undefined, next.done];
    if (ended) close();
    draw();
  }

  const poller = poll(load, {
    signal: drawer.signal, every: 300,
    onError(e) {
      const status = e instanceof ApiError ? e.status : 0;
      if (status === 404 && tap) { // it expired while the tab was hidden, or its node has restarted
        tap = undefined;
        return;
      }
      [error, ended] = [e, status === 400 || status === 403];
      draw();
    },
  });
  drawer.signal.addEventListener('abort', close);

  function draw() {
    const labels = sideLabels[known?.category ?? ''] ?? {}, sides = known?.sides?.toSorted() ?? [];
    render(drawer.body,
      h('form', {
        class: 'tap-filter',
        onsubmit(event) {
          event.preventDefault();
          retarget({ where: formValues(/** @type {HTMLFormElement} */ (event.currentTarget)).where });
        },
      }, textField('Filter', { name: 'where', class: 'mono', value: where, placeholder: 'body contains "error" or json.total > 100' }),
      h('button', { type: 'submit', class: 'button' }, 'Apply')),
      h('div', { class: 'row' },
        sides.length > 1 && segmented('Side', sides.map((id) => ({ id, label: labels[id] })), side, (id) => retarget({ side: id })),
        h('span', { class: 'row' },
          button(paused ? 'Resume' : 'Pause', togglePause, { disabled: ended }),
          paused ? badge('paused', 'warn') : page?.running && !ended && !error && badge('live', 'ok'))),
      errorState(error),
      page?.error && notice('bad', `The tap has ended: ${page.error}.`),
      page && !page.running && notice('warn', `This component is not running on ${node} any more. The tap continues if it returns.`),
      page && counts(page.counts, where),
      page?.filterError && !page.error && notice('warn', `The filter failed on an event: ${page.filterError}`),
      events.length ? h('ol', { class: 'tap-events', 'aria-label': 'Events, newest first' }, events.map(item)) : nothing());
  }

  function nothing() {
    if (error || ended || paused) return null;
    if (!page) return loading();
    return page.counts.seen
      ? emptyState('No event has matched yet', 'A filter can use body, headers.NAME and json.FIELD.')
      : emptyState('No event has passed yet', 'Events appear here as they pass. Those from before are not shown.');
  }

  draw();
  return drawer;
}

/** @param {API.TapCounts} c @param {string} where */
function counts(c, where) {
  return stats([
    { label: 'Passed', value: count(c.seen) },
    { label: 'Shown', value: count(c.shown) },
    { label: 'Not looked at', value: count(c.unexamined), tone: where && c.unexamined ? 'warn' : undefined, hint: 'Skipped, so that the tap does not slow the flow' },
    where !== '' && { label: 'Did not match', value: count(c.unmatched) },
    c.dropped > 0 && { label: 'Matched, skipped', value: count(c.dropped), hint: `At most ${rate} events a second are shown` },
    c.failed > 0 && { label: 'Filter failed', value: count(c.failed), tone: 'warn' },
  ]);
}

/** @param {API.TapEvent & {key: string}} e */
function item(e) {
  const body = e.bodyBase64 ? hex(e.bodyBase64) : e.body;
  const headers = Object.entries(e.headers ?? {});
  return h('li', { key: e.key },
    h('div', { class: 'tap-meta' },
      h('time', { datetime: e.time }, time(e.time, { ms: true })), h('span', null, bytes(e.size)),
      e.schema && schemaBadge(e.schema), e.bodyBase64 && badge('binary'), e.truncated && badge('cut', 'warn'),
      headers.slice(0, 20).map(([name, value]) => h('span', { class: 'tap-header' }, `${clip(name, 60)}=${clip(value, 120)}`)),
      headers.length > 20 && `and ${count(headers.length - 20)} more headers`),
    body.length > previewMax
      ? h('details', null, h('summary', { class: 'mono' }, clip(body, previewMax / 2)), h('pre', null, body))
      : h('pre', null, body));
}

/** @param {string} base64 */
function hex(base64) {
  return Array.from(atob(base64), (c) => c.charCodeAt(0).toString(16).padStart(2, '0')).join(' ');
}
