// Graphs of the last hour, from the samples that the nodes keep.
import { get } from './api.js';
import { lineChart } from './chart.js';
import { h } from './dom.js';
import { duration } from './format.js';
import { watch } from './poll.js';
import { errorState, notice, panel } from './ui.js';

/**
 * @template Sample
 * @typedef {{title: string, lines: Record<string, (sample: Sample) => number>, format?: (n: number) => string, color?: string}} Chart lines are by label
 */
/**
 * @template Sample
 * @typedef {{now: number, intervalSeconds: number, windowSeconds: number, samples: Sample[] | null, unreachable?: string[] | null}} Samples
 */

/** A missing sample is a gap in the line. @template {{time: number}} S @param {Samples<S>} history @param {(sample: S) => number} value */
function points({ samples, intervalSeconds }, value) {
  /** @type {[number, number | null][]} */
  const line = [];
  for (const s of samples ?? []) {
    const previous = line.at(-1)?.[0];
    if (previous !== undefined && s.time * 1000 - previous > intervalSeconds * 1000) line.push([previous + intervalSeconds * 1000, null]);
    line.push([s.time * 1000, value(s)]);
  }
  return line;
}

/** @template {{time: number}} S @param {Samples<S>} history @param {Chart<S>[]} charts @param {string} [when] when samples are taken, if not always */
export function historyCharts(history, charts, when = '') {
  const { now, intervalSeconds, windowSeconds, unreachable } = history;
  const first = history.samples?.[0];
  // A short history is not squeezed into the edge of an empty hour.
  const span = [300, 900, 1800].find((s) => first && now - first.time <= s) ?? windowSeconds;
  /** @param {Chart<S>} chart */
  const draw = ({ title, lines, format, color }) => panel(title, { actions: h('span', { class: 'muted' }, `last ${duration(span)}`) }, lineChart({
    label: title, from: (now - span) * 1000, to: now * 1000, format, height: 120,
    series: Object.entries(lines).map(([label, value]) => ({ label, color, points: points(history, value) })),
  }));
  return [
    unreachable?.length ? notice('warn', `No answer from ${unreachable.join(', ')}, so the graphs may lack a part of the last hour.`) : null,
    first ? h('div', { class: ['columns charts', charts.length % 2 === 0 && 'pairs'] }, charts.map(draw))
      : panel('The last hour', null, h('p', { class: 'empty' }, `No samples yet. One is taken every ${intervalSeconds} s${when && ` ${when}`}.`)),
  ];
}

/**
 * Polls the history of a component, topic or node, and returns the function that draws it.
 * @param {{of: string, node?: string}} query @param {Chart<API.HistorySample>[]} charts @param {{signal: AbortSignal, draw: () => void}} options
 */
export function watchHistory(query, charts, options) {
  const poller = watch((signal) => get('/api/v1/history', query, { signal }), { ...options, every: 5000 });
  return () => h('div', { class: 'stack', key: 'history' }, errorState(poller.error, poller.refresh), poller.data && historyCharts(poller.data, charts));
}

/** @type {Chart<API.HistorySample>} */
export const errorChart = { title: 'Errors', lines: { 'Failed attempts': (s) => s.errors }, color: 'var(--bad)' };
