// Follows the newest records of a topic.
import { get } from './api.js';
import { openDrawer } from './dialog.js';
import { h, render } from './dom.js';
import { plural } from './format.js';
import { poll } from './poll.js';
import { recordId, recordTable, Scan, scanWarnings } from './records.js';
import { href } from './router.js';
import { button, emptyState, errorState, loading } from './ui.js';

const pageSize = 100;
const rowsMax = 300;
const waitSeconds = 10;

/** Keeps the pages of a tail. Its cursor survives a pause, so each offset is either scanned or reported as a gap. */
export class Tail extends Scan {
  /** @type {API.RecordPage[]} newest first, without those that have nothing to show */
  pages = [];
  /** @type {API.RecordPage | undefined} */
  latest;
  #running = new AbortController();
  #query;
  #signal;
  #onChange;

  /** @param {import('./api.js').Query} query of GET /api/v1/records @param {AbortSignal} signal @param {() => void} onChange */
  constructor(query, signal, onChange) {
    super();
    this.#query = query;
    this.#signal = signal;
    this.#onChange = onChange;
    this.#start();
  }

  get paused() {
    return this.#running.signal.aborted;
  }

  pause = () => {
    if (this.paused) return;
    this.#running.abort();
    this.#onChange();
  };

  resume = () => {
    this.#running.abort();
    this.#running = new AbortController();
    this.#start();
    this.#onChange();
  };

  #start() {
    poll(async (signal) => {
      const wait = this.error ? 0 : waitSeconds;
      this.#add(await get('/api/v1/records', { ...this.#query, direction: 'tail', cursor: this.latest?.newer, limit: pageSize, wait }, { signal }));
    }, {
      signal: AbortSignal.any([this.#signal, this.#running.signal]), every: 1000,
      onError: (error) => {
        this.error = error;
        // A wrong filter stays wrong, and each denial is a line in the audit log.
        if ('status' in error && [403, 422].includes(Number(error.status))) this.#running.abort();
        this.#onChange();
      },
    });
  }

  /** @param {API.RecordPage} page */
  #add(page) {
    if (!this.latest || page.records?.length || page.skipped || page.expired) this.pages.unshift(page);
    let rows = 0;
    this.pages = this.pages.filter((p) => (rows += (p.records?.length ?? 0) + 1) <= rowsMax);
    this.latest = page;
    this.error = undefined;
    this.countUnreadable(page);
    this.#onChange();
  }

  /** Begins again at the end, as after the topic was recreated. */
  restart = () => {
    this.pages = [];
    this.latest = this.error = undefined;
    this.resume();
  };

  /** @param {(cursor: string) => string} link to the records before a cursor @returns {import('./records.js').Row[]} */
  rows(link) {
    return this.pages.flatMap((p) => [
      ...p.records ?? [],
      ...p.skipped ? [{ id: `skipped ${p.older}`, gap: [`${plural(p.skipped, 'offset')} skipped to keep up. `, h('a', { href: link(p.older) }, 'Show them')] }] : [],
      ...p.expired ? [{ id: `expired ${p.older}`, gap: `${plural(p.expired, 'offset')} deleted from the topic before the tail got there.` }] : [],
    ]);
  }

  /** The state and the button that changes it. */
  controls() {
    return [
      button(this.paused ? 'Resume' : 'Pause', this.paused ? this.resume : this.pause),
      h('span', { class: ['records-live muted', (this.paused || Boolean(this.error)) && 'paused'], role: 'status' }, this.paused ? 'Paused' : this.error ? 'Retrying' : 'Live'),
    ];
  }

  warnings() {
    const stale = this.paused && this.latest;
    return [
      errorState(this.error, stale ? this.restart : this.resume),
      ...scanWarnings({ unavailable: this.latest?.unavailable, unreadable: this.unreadable, problem: this.problem }),
    ];
  }
}

/** Opens a drawer with the records that arrive in a topic. @param {{topic: string}} what */
export function openTail({ topic }) {
  const drawer = openDrawer(`Records of ${topic}`);
  const tail = new Tail({ topic }, drawer.signal, draw);
  /** @param {import('./api.js').Query} [query] */
  const browser = (query) => href(['topics', topic], query);

  function draw() {
    const rows = tail.rows((cursor) => browser({ from: 'newest', cursor }));
    render(drawer.body,
      h('div', { class: 'toolbar' }, tail.controls(), h('span', { class: 'grow' }), h('a', { href: browser() }, 'Search in the message browser')),
      tail.warnings(),
      !tail.latest ? !tail.error && loading()
        : rows.length ? recordTable({ rows, link: (r) => browser({ from: 'newest', record: recordId(r) }), onTouch: tail.pause })
          : emptyState('No records yet', 'They appear here as they are written.'));
  }

  draw();
  return drawer;
}
