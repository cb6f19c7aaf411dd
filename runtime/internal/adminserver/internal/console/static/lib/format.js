// Numbers and times as text. What is unknown (null, undefined, NaN) is a dash.

/** @typedef {number | null | undefined} Maybe */

const dash = '–';
const grouped = new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat('en-US', { notation: 'compact', maximumSignificantDigits: 3 });

/** @param {Maybe} n @returns {n is number} */
const known = (n) => typeof n === 'number' && Number.isFinite(n);

/** The number, unless the node says that it is unknown. @param {boolean | undefined} unknown @param {Maybe} n */
export const unless = (unknown, n) => (unknown ? undefined : n);

/** 1,234,567. @param {Maybe | bigint} n */
export const count = (n) => (typeof n === 'bigint' || known(n) ? grouped.format(n) : dash);

/** 1.23M; exact below 10,000. @param {Maybe} n */
export function compact(n) {
  if (!known(n)) return dash;
  if (Math.abs(n) < 10) return String(Math.round(n * 10) / 10);
  return Math.abs(n) < 10_000 ? grouped.format(n) : short.format(n).replace('K', 'k');
}

/** 1,204/s. @param {Maybe} n */
export const rate = (n) => (known(n) ? `${compact(n)}/s` : dash);

/** 1.5 GiB. @param {Maybe} n */
export function bytes(n) {
  if (!known(n) || n < 0) return dash;
  const power = Math.min(5, Math.floor(Math.log2(Math.max(n, 1)) / 10));
  const value = n / 1024 ** power;
  return `${value.toFixed(power > 0 && value < 10 ? 1 : 0)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'][power]}`;
}

/** 42%, from a fraction. @param {Maybe} fraction */
export function percent(fraction) {
  if (!known(fraction)) return dash;
  return fraction > 0 && fraction < 0.01 ? '<1%' : `${Math.round(fraction * 100)}%`;
}

/** 250 ms, 4.2 s, 3 min, 2 h 5 min, 3 d 4 h. @param {Maybe} seconds */
export function duration(seconds) {
  if (!known(seconds) || seconds < 0) return dash;
  if (seconds === 0) return '0 s';
  if (seconds < 1) return `${Math.round(seconds * 1000)} ms`;
  if (seconds < 120) return `${seconds < 10 ? Math.round(seconds * 10) / 10 : Math.round(seconds)} s`;
  const minutes = Math.floor(seconds / 60), hours = Math.floor(minutes / 60);
  if (hours < 1) return `${minutes} min`;
  if (hours < 48) return minutes % 60 ? `${hours} h ${minutes % 60} min` : `${hours} h`;
  return hours % 24 ? `${Math.floor(hours / 24)} d ${hours % 24} h` : `${hours / 24} d`;
}

/** @typedef {string | number | Date | null | undefined} Time RFC 3339, or milliseconds since 1970 */

/** Go's zero time and Kafka's -1 are no time. @param {Time} t */
function date(t) {
  const d = new Date(t ?? NaN);
  return d.getTime() > 0 ? d : undefined;
}

/** @param {number} n */
const pad = (n, width = 2) => String(n).padStart(width, '0');

/** 14:03:07 in local time. @param {Time} t @param {{ms?: boolean}} [options] */
export function time(t, { ms } = {}) {
  const d = date(t);
  return d ? `${pad(d.getHours())}:${pad(d.getMinutes())}:${pad(d.getSeconds())}${ms ? `.${pad(d.getMilliseconds(), 3)}` : ''}` : dash;
}

/** 2026-03-01 14:03:07 in local time. @param {Time} t @param {{ms?: boolean}} [options] */
export function dateTime(t, options) {
  const d = date(t);
  return d ? `${d.getFullYear()}-${pad(d.getMonth() + 1)}-${pad(d.getDate())} ${time(d, options)}` : dash;
}

/** 3 min ago. @param {Time} t */
export function ago(t) {
  const d = date(t);
  return d ? `${duration(Math.max(0, Math.round((Date.now() - d.getTime()) / 1000)))} ago` : dash;
}

/** 1 topic, 2 topics. @param {number} n @param {string} one @param {string} [many] */
export const plural = (n, one, many = `${one}s`) => `${count(n)} ${n === 1 ? one : many}`;

/** At most `max` characters, with an ellipsis. @param {string} text @param {number} max */
export const clip = (text, max) => (text.length > max ? `${text.slice(0, Math.max(0, max - 1)).replace(/[\uD800-\uDBFF]$/, '')}…` : text);
