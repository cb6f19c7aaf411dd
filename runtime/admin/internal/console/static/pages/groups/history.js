// The two graphs of a group's lag.
import { lineChart } from '../../lib/chart.js';
import { h } from '../../lib/dom.js';
import { compact, duration } from '../../lib/format.js';
import { notice, panel } from '../../lib/ui.js';

/** A missing sample is a gap in the line. @param {API.LagHistory} history @param {(sample: API.LagSample) => number} value */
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

/** @param {API.LagHistory} history */
export function lagCharts(history) {
  const { now, intervalSeconds, windowSeconds, unreachable } = history;
  const first = history.samples?.[0];
  // A short history is not squeezed into the edge of an empty hour.
  const span = [300, 900, 1800].find((s) => first && now - first.time <= s) ?? windowSeconds;
  /** @param {string} title @param {string} label @param {(sample: API.LagSample) => number} value @param {(n: number) => string} format */
  const chart = (title, label, value, format) => panel(title, { actions: first && h('span', { class: 'muted' }, `last ${duration(span)}`) },
    lineChart({ label: title, from: (now - span) * 1000, to: now * 1000, format, height: 120, series: [{ label, points: points(history, value) }] }));
  return [
    unreachable?.length ? notice('warn', `No answer from ${unreachable.join(', ')}, so the graphs may lack a part of the last hour.`) : null,
    first
      ? h('div', { class: 'columns' }, chart('Lag in records', 'Lag', (s) => s.records, compact), chart('Age of the oldest unread record', 'Age', (s) => s.seconds, duration))
      : panel('Lag over the last hour', null, h('p', { class: 'empty' }, `No samples yet. The coordinator takes one every ${intervalSeconds} s once the group has committed an offset.`)),
  ];
}
