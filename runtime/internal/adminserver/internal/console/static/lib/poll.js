import { aborted } from './api.js';

const backoffMax = 10_000;

/**
 * Calls `load` at once and then `every` milliseconds after it has finished, until `signal` aborts: never two at a time,
 * not while the tab is hidden, and with exponential backoff while it throws. `refresh` aborts a call in progress and
 * starts the next.
 * @param {(signal: AbortSignal) => Promise<unknown>} load
 * @param {{signal: AbortSignal, every?: number, onError?: (error: Error) => void}} options
 * @returns {{refresh: () => void}}
 */
export function poll(load, { signal, every = 2000, onError }) {
  let round = new AbortController();

  async function run() {
    for (let failures = 0; !signal.aborted;) {
      round = new AbortController();
      const ends = AbortSignal.any([signal, round.signal]);
      if (document.hidden) {
        await pause(ends);
        continue;
      }
      try {
        await load(ends);
        failures = 0;
      } catch (error) {
        if (ends.aborted || aborted(error)) continue;
        failures++;
        if (error instanceof TypeError || error instanceof ReferenceError) reportError(error); // a bug in the page
        onError?.(/** @type {Error} */ (error));
      }
      await pause(ends, failures ? Math.max(every, Math.min(backoffMax, 500 * 2 ** failures)) : every);
    }
  }

  document.addEventListener('visibilitychange', () => document.hidden || round.abort(), { signal });
  queueMicrotask(run); // so that load may use what poll returns
  return { refresh: () => round.abort() };
}

/**
 * Polls for what a page shows, and calls `draw` after each answer or failure. `data` stays through a failure.
 * @template T
 * @param {(signal: AbortSignal) => Promise<T>} load
 * @param {{signal: AbortSignal, every?: number, draw: () => void}} options
 */
export function watch(load, { signal, every, draw }) {
  /** @type {{data?: T, error?: unknown, refresh: () => void}} */
  const state = poll(async (round) => {
    state.data = await load(round);
    state.error = undefined;
    draw();
  }, { signal, every, onError(error) { state.error = error; draw(); } });
  return state;
}

/** Waits until `signal` aborts, or for `ms`. @param {AbortSignal} signal @param {number} [ms] @returns {Promise<void>} */
export function pause(signal, ms) {
  return new Promise((resolve) => {
    const timer = ms === undefined ? undefined : setTimeout(done, ms);
    function done() {
      clearTimeout(timer);
      signal.removeEventListener('abort', done);
      resolve();
    }
    if (signal.aborted) done();
    else signal.addEventListener('abort', done);
  });
}
