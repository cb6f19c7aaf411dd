// Compares files line by line.
import { h } from '../../lib/dom.js';
import { count } from '../../lib/format.js';

/** @typedef {import('./source.js').ShownFile} ShownFile */
/** @typedef {{sign: ' ' | '-' | '+', from?: number, to?: number}} Line from and to are indexes into the old and the new lines */

const context = 3; // lines around a change
const cellsMax = 4_000_000; // of the table below; a larger change shows as one replaced block
const rowsMax = 2000;

/** The longest common subsequence of what lies between the common beginning and end. @param {string[]} a @param {string[]} b */
export function diffLines(a, b) {
  let start = 0, endA = a.length, endB = b.length;
  while (start < endA && start < endB && a[start] === b[start]) start++;
  while (endA > start && endB > start && a[endA - 1] === b[endB - 1]) [endA, endB] = [endA - 1, endB - 1];
  const width = endB - start + 1, cells = (endA - start + 1) * width;
  const common = new Uint16Array(cells <= cellsMax ? cells : 0);
  const at = (/** @type {number} */ i, /** @type {number} */ j) => (i - start) * width + j - start;
  for (let i = endA - 1; common.length && i >= start; i--) {
    for (let j = endB - 1; j >= start; j--) {
      common[at(i, j)] = a[i] === b[j] ? common[at(i + 1, j + 1)] + 1 : Math.max(common[at(i + 1, j)], common[at(i, j + 1)]);
    }
  }
  /** @type {Line[]} */
  const lines = [];
  for (let i = 0, j = 0; i < a.length || j < b.length;) {
    if (i < start || (i >= endA && j >= endB) || (i < endA && j < endB && a[i] === b[j])) lines.push({ sign: ' ', from: i++, to: j++ });
    else if (i < endA && (j >= endB || !common.length || common[at(i + 1, j)] >= common[at(i, j + 1)])) lines.push({ sign: '-', from: i++ });
    else lines.push({ sign: '+', to: j++ });
  }
  return lines;
}

/** @param {string | undefined} text */
export const linesOf = (text) => (text ? text.replace(/\n$/, '').split('\n') : []);

/**
 * The changes from one set of files to another. The real texts are compared, so a changed secret shows as a
 * changed line even while it is masked.
 * @param {ShownFile[]} before @param {ShownFile[]} after @param {boolean} masked
 */
export function diffView(before, after, masked) {
  const pairs = before.length === 1 && after.length === 1
    ? [[before[0], after[0]]] // even under another name
    : [...new Set([...after, ...before].map((f) => f.name))].map((name) => [before, after].map((files) => files.find((f) => f.name === name)));
  const views = pairs.filter(([a, b]) => a?.text !== b?.text).map(([a, b]) => fileDiff(a, b, masked));
  return views.length ? views : h('p', { class: 'muted' }, 'The files are the same.');
}

/** @param {ShownFile | undefined} a @param {ShownFile | undefined} b @param {boolean} masked */
function fileDiff(a, b, masked) {
  const lines = diffLines(linesOf(a?.text), linesOf(b?.text));
  const [old, next] = [a, b].map((f) => linesOf(masked ? f?.masked : f?.text));
  const near = lines.map((_, i) => lines.slice(Math.max(0, i - context), i + context + 1).some((l) => l.sign !== ' '));
  const shown = lines.flatMap((line, i) => (near[i] ? [line] : near[i - 1] ? [null] : []));
  const name = (b ?? a)?.name ?? '';
  return h('div', { class: 'deploy-code', key: name },
    h('div', { class: 'deploy-file' }, name, !a && ' (new)', !b && ' (removed)'),
    shown.slice(0, rowsMax).map((l) => (!l ? h('div', { class: 'deploy-gap' }, '⋯') : h('div', { class: ['deploy-line', l.sign === '+' && 'added', l.sign === '-' && 'removed'] },
      h('span', null, l.from === undefined ? '' : l.from + 1), h('span', null, l.to === undefined ? '' : l.to + 1), h('span', null, l.sign),
      h('code', null, l.to === undefined ? old[l.from ?? 0] : next[l.to])))),
    more(shown.length));
}

/** A file with line numbers. @param {ShownFile} file @param {boolean} masked */
export function fileView(file, masked) {
  const lines = linesOf(masked ? file.masked : file.text);
  return h('div', { class: 'deploy-code', key: file.name },
    h('div', { class: 'deploy-file' }, file.name),
    lines.slice(0, rowsMax).map((text, i) => h('div', { class: 'deploy-line' }, h('span', null, i + 1), h('code', null, text))),
    more(lines.length));
}

/** @param {number} rows */
function more(rows) {
  return rows > rowsMax && h('div', { class: 'deploy-gap' }, `${count(rows - rowsMax)} more lines are not shown`);
}
