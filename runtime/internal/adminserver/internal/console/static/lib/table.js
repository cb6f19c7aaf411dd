import { h } from './dom.js';
import { count } from './format.js';
import { button } from './ui.js';

/** @typedef {import('./dom.js').Child} Child */
/**
 * @template Row
 * @typedef {object} Column
 * @property {string} label
 * @property {(row: Row) => Child} cell
 * @property {string} [sort] the key that sorts by it
 * @property {boolean} [numeric] right-aligned, and sorted descending first
 * @property {boolean} [wide] left out on a narrow screen
 * @property {boolean} [hideLabel] for a column of buttons
 * @property {string} [class]
 */
/** @typedef {{offset: number, limit: number, total: number, onPage: (offset: number) => void}} Paging */

/**
 * A table of one page of rows. `sort` is a column's key, with a leading - for descending.
 * @template Row
 * @param {{label: string, columns: (Column<Row> | false)[], rows: readonly Row[] | null | undefined, key?: (row: Row) => string | number,
 *   rowClass?: (row: Row) => string | false | undefined, empty?: Child, sort?: string | null, onSort?: (sort: string) => void, paging?: Paging}} options
 */
export function table({ label, columns: given, rows, key, rowClass, empty, sort, onSort, paging }) {
  const columns = given.filter((c) => c !== false);
  if (!rows?.length) {
    return h('div', { class: 'table' }, typeof empty === 'object' ? empty : h('p', { class: 'empty' }, empty || 'None.'), paging && pager(paging));
  }
  /** @param {Column<Row>} c */
  const classes = (c) => [c.numeric && 'num', c.wide && 'wide', c.class];
  /** @param {Column<Row>} c */
  function heading(c) {
    if (!c.sort || !onSort) return h('th', { scope: 'col', class: classes(c) }, c.hideLabel ? h('span', { class: 'sr-only' }, c.label) : c.label);
    const order = sort === c.sort ? 'ascending' : sort === `-${c.sort}` ? 'descending' : undefined;
    const descending = order ? order === 'ascending' : c.numeric;
    return h('th', { scope: 'col', class: classes(c), 'aria-sort': order },
      h('button', { type: 'button', onclick: () => onSort(`${descending ? '-' : ''}${c.sort}`) }, c.label));
  }
  return h('div', { class: 'table' },
    h('div', { class: 'table-scroll', tabindex: 0, role: 'group', 'aria-label': label },
      h('table', { 'aria-label': label },
        h('thead', null, h('tr', null, columns.map(heading))),
        h('tbody', null, rows.map((row) =>
          h('tr', { key: key?.(row), class: rowClass?.(row) }, columns.map((c) => h('td', { class: classes(c) }, c.cell(row)))))))),
    paging && pager(paging));
}

/** Previous and Next; nothing if one page holds all. @param {Paging} paging */
export function pager({ offset, limit, total, onPage }) {
  if (offset === 0 && total <= limit) return null;
  const last = Math.max(0, Math.ceil(total / limit) - 1) * limit;
  return h('div', { class: 'pager' },
    h('span', { class: 'muted' }, offset < total ? `${count(offset + 1)}–${count(Math.min(total, offset + limit))} of ${count(total)}` : `${count(total)} in all`),
    button('Previous', () => onPage(Math.min(last, Math.max(0, offset - limit))), { small: true, disabled: offset === 0 }),
    button('Next', () => onPage(offset + limit), { small: true, disabled: offset + limit >= total }));
}

const collator = new Intl.Collator('en', { numeric: true });

/**
 * Sorts a list that is small enough to be in the browser.
 * @template Row
 * @param {readonly Row[]} rows @param {string | null} sort @param {Record<string, (row: Row) => string | number>} by
 */
export function sorted(rows, sort, by) {
  const name = sort?.replace(/^-/, '') ?? '';
  if (!Object.hasOwn(by, name)) return [...rows];
  const sign = name === sort ? 1 : -1;
  return [...rows].sort((a, b) => {
    const x = by[name](a), y = by[name](b);
    return sign * (typeof x === 'number' && typeof y === 'number' ? x - y : collator.compare(String(x), String(y)));
  });
}

/**
 * The options of `table` for such a list, with its order and its page in the URL's `sort` and `offset`.
 * @template Row
 * @param {import('./router.js').Page} page @param {readonly Row[]} rows @param {number} limit @param {Record<string, (row: Row) => string | number>} by
 */
export function paged(page, rows, limit, by) {
  const sort = page.query.get('sort'), offset = Math.max(0, Number(page.query.get('offset')) || 0);
  return {
    rows: sorted(rows, sort, by).slice(offset, offset + limit), sort,
    onSort: (/** @type {string} */ to) => page.setQuery({ sort: to, offset: '' }),
    paging: { offset, limit, total: rows.length, onPage: (/** @type {number} */ to) => page.setQuery({ offset: to || '' }) },
  };
}
