// Charts. The lines are SVG that stretches to its box, and the labels are HTML, so that they keep their size.
import { h, render, svg } from './dom.js';
import { bytes, compact, time } from './format.js';

/** @typedef {{label: string, points: readonly (readonly [number, number | null])[], color?: string}} Series points are [milliseconds, value] by time; null is a gap */

/** @param {readonly (readonly [number, number] | null)[]} points */
function outline(points) {
  let line = '', area = '', dots = '';
  points.forEach((p, i) => {
    if (!p) return;
    const [x, y] = p.map((n) => n.toFixed(2));
    line += `${points[i - 1] ? 'L' : 'M'}${x} ${y}`;
    if (!points[i - 1] && !points[i + 1]) dots += `M${x} ${y}h0`;
    area += `${points[i - 1] ? '' : `M${x} 100`}L${x} ${y}${points[i + 1] ? '' : 'V100Z'}`;
  });
  return [svg('path', { class: 'chart-area', d: area }), svg('path', { class: 'chart-line', d: line }), dots && svg('path', { class: 'chart-line chart-dots', d: dots })];
}

/** A word-sized trend. @param {readonly number[]} values @param {string} label */
export function sparkline(values, label) {
  const top = Math.max(...values, 0) || 1;
  return svg('svg', { class: 'sparkline', viewBox: '0 0 100 100', preserveAspectRatio: 'none', role: 'img', 'aria-label': label },
    outline(values.map((v, i) => [(100 * i) / Math.max(1, values.length - 1), 98 - (92 * v) / top])));
}

/** The least of 2, 4, 6, 8, 10, 20… that is at least n, so that half of it is round too. @param {number} n */
function ceiling(n) {
  const unit = 10 ** Math.floor(Math.log10(Math.max(n, 1)));
  return unit * ([1, 2, 4, 6, 8].find((step) => step * unit >= n && step * unit > 1) ?? 10);
}

/**
 * Values over time, from zero. The pointer shows the values under it.
 * @param {{label: string, series: Series[], from?: number, to?: number, format?: (value: number) => string, height?: number}} options
 */
export function lineChart({ label, series, from, to, format = compact, height = 150 }) {
  const all = series.flatMap((s) => s.points);
  const start = from ?? all.reduce((t, p) => Math.min(t, p[0]), Date.now());
  const span = Math.max(1, (to ?? all.reduce((t, p) => Math.max(t, p[0]), start)) - start);
  const peak = all.reduce((v, p) => Math.max(v, p[1] ?? 0), 0);
  const unit = format === bytes ? 1024 ** Math.floor(Math.log2(Math.max(peak, 1)) / 10) : 1, top = unit * ceiling(peak / unit);
  /** @param {Series} s @param {number} i */
  const color = (s, i) => s.color ?? (series.length > 1 ? `var(--series-${(i % 6) + 1})` : 'var(--accent)');
  /** @param {Series} s @param {number} t */
  const near = (s, t) => s.points.reduce((best, p) => (Math.abs(p[0] - t) < Math.abs(best[0] - t) ? p : best), s.points[0]);
  /** @param {Series} s @param {readonly [number, number | null] | undefined} p */
  const reading = (s, p) => `${s.label} ${p && p[1] !== null ? format(p[1]) : '–'}`;

  /** @param {PointerEvent} event */
  function point(event) {
    const plot = /** @type {HTMLElement} */ (event.currentTarget), box = plot.getBoundingClientRect();
    const t = start + (span * (event.clientX - box.left)) / box.width;
    const readout = plot.querySelector('.chart-readout');
    if (readout && all.length) render(readout, [time(near({ label, points: all }, t)[0]), ...series.map((s) => reading(s, near(s, t)))].join(' · '));
  }

  const latest = series.map((s) => reading(s, s.points.at(-1)));
  return h('div', { class: 'chart', role: 'img', 'aria-label': `${label}: ${latest.join(', ')}; at most ${format(peak)}` },
    h('div', { class: 'chart-y' }, [top, top / 2, 0].map((v) => h('span', null, format(v)))),
    h('div', { class: 'chart-plot', style: { height: `${height}px` }, onpointermove: point },
      svg('svg', { viewBox: '0 0 100 100', preserveAspectRatio: 'none' },
        svg('path', { class: 'chart-grid', d: 'M0 0H100M0 50H100M0 100H100' }),
        series.map((s, i) => svg('g', { style: { color: color(s, i) } },
          outline(s.points.filter(([t]) => t >= start).map(([t, v]) => (v === null ? null : [(100 * (t - start)) / span, 100 - (100 * v) / top])))))),
      h('span', { class: 'chart-readout' }, latest.join(' · '))),
    h('div', { class: 'chart-x' }, [0, 0.5, 1].map((f) => h('span', null, time(start + f * span).slice(0, span > 600_000 ? 5 : 8)))),
    series.length > 1 && h('div', { class: 'chart-legend' }, series.map((s, i) => h('span', { class: 'node-chip' }, h('i', { style: { background: color(s, i) } }), s.label))));
}
