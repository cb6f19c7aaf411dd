import { aborted, get } from '../../lib/api.js';
import { Scan } from '../../lib/records.js';

const pageSize = 50;
/** The node scans for a second in each request. After so many the user decides whether to go on. */
const requestsMax = 10;

/** Fills one page of the message browser, with as many requests as the filter needs. */
export class Search extends Scan {
  /** @type {API.Record[]} in the order of the scan */
  records = [];
  /** @type {API.RecordPage | undefined} */
  first;
  /** @type {API.RecordPage | undefined} */
  last;
  scanned = 0;
  running = false;
  #stopped = new AbortController();
  #query;
  #signal;
  #onChange;

  /** @param {import('../../lib/api.js').Query} query of GET /api/v1/records @param {AbortSignal} signal @param {() => void} onChange */
  constructor(query, signal, onChange) {
    super();
    this.#query = query;
    this.#signal = signal;
    this.#onChange = onChange;
    this.backwards = query.direction === 'older';
    queueMicrotask(this.run);
  }

  /** The offsets that lie ahead. */
  get remaining() {
    return (this.backwards ? this.last?.before : this.last?.after) ?? 0;
  }

  /** Whether the scan stopped short of both a full page and the end. */
  get unfinished() {
    return this.records.length < pageSize && this.remaining > 0;
  }

  /** The answers at the older and the newer end of the page. */
  get ends() {
    return this.backwards ? { older: this.last, newer: this.first } : { older: this.first, newer: this.last };
  }

  stop = () => this.#stopped.abort();

  run = () => {
    if (this.running) return;
    this.#stopped = new AbortController();
    this.running = true;
    this.error = undefined;
    this.#scan(AbortSignal.any([this.#signal, this.#stopped.signal]))
      .catch((error) => { if (!aborted(error)) this.error = error; })
      .finally(() => {
        this.running = false;
        this.#onChange();
      });
  };

  /** @param {AbortSignal} signal */
  async #scan(signal) {
    for (let requests = 0; requests < requestsMax && (!this.last || this.unfinished); requests++) {
      this.#onChange();
      const place = this.last && { cursor: this.backwards ? this.last.older : this.last.newer, offset: '', time: '' };
      /** @type {API.RecordPage} */
      const page = await get('/api/v1/records', { ...this.#query, ...place, limit: pageSize - this.records.length }, { signal });
      this.first ??= page;
      this.last = page;
      this.records.push(...page.records ?? []);
      this.scanned += page.scanned;
      this.countUnreadable(page);
      if (!page.scanned) return;
    }
  }
}
