// Small building blocks. Each is a function from data to an element, to be given to render().
import { aborted, ApiError } from './api.js';
import { h } from './dom.js';
import { percent } from './format.js';
import { withQuery } from './router.js';

/** @typedef {import('./dom.js').Child} Child */
/** @typedef {'ok' | 'warn' | 'bad' | 'info' | 'neutral'} Tone */

/**
 * The top of a page, with its only h1.
 * @param {Child} title @param {{crumbs?: {label: string, href: string}[], summary?: Child, actions?: Child}} [options]
 */
export function pageHeader(title, { crumbs = [], summary, actions } = {}) {
  return h('div', { class: 'page-header' },
    h('div', { class: 'page-title' },
      crumbs.map((c) => h('a', { class: 'crumb', href: c.href }, c.label)),
      h('h1', null, title),
      summary ? h('span', { class: 'page-summary' }, summary) : null),
    actions ? h('div', { class: 'row' }, actions) : null);
}

/** A titled box. A table in it reaches its edges. @param {Child} title @param {{actions?: Child, key?: string} | null} options @param {...Child} content */
export function panel(title, options, ...content) {
  return h('section', { class: 'panel', key: options?.key ?? (typeof title === 'string' ? title : undefined) },
    h('div', { class: 'panel-head' }, h('h2', null, title), options?.actions ? h('div', { class: 'row' }, options.actions) : null),
    h('div', { class: 'panel-body' }, ...content));
}

/**
 * A button. With `disabled` set to a reason it stays focusable, and says the reason when hovered or pressed.
 * If `onClick` returns a promise, further clicks wait for it, and a failure is shown as a toast.
 * @param {Child} label @param {(event: MouseEvent) => unknown} onClick
 * @param {{kind?: 'primary' | 'danger' | 'quiet', small?: boolean, disabled?: string | boolean, title?: string, label?: string, pressed?: boolean}} [options]
 *   label names it for screen readers
 */
export function button(label, onClick, { kind, small, disabled, title, label: name, pressed } = {}) {
  const reason = typeof disabled === 'string' ? disabled : '';
  return h('button', {
    type: 'button', class: ['button', kind, small && 'small'], title: reason || title,
    'aria-label': name, 'aria-pressed': pressed, 'aria-disabled': disabled ? true : undefined,
    async onclick(event) {
      const el = /** @type {Element} */ (event.currentTarget);
      if (reason) toast(reason);
      if (disabled || busy.has(el)) return;
      busy.add(el);
      try {
        await onClick(event);
      } catch (error) {
        if (!aborted(error)) toast(messageOf(error), 'bad');
      } finally {
        busy.delete(el);
      }
    },
  }, label);
}

/** @type {WeakSet<Element>} */
const busy = new WeakSet();

/** @param {Child} text @param {Tone} [tone] @param {string} [title] */
export function badge(text, tone = 'neutral', title) {
  return h('span', { class: ['badge', tone], title }, text);
}

/** The colour of a node, the same on every page. @param {number} id its broker id; negative for none */
export function nodeColor(id) {
  return id < 0 ? 'var(--bad)' : `var(--series-${((id + 5) % 6) + 1})`;
}

/** A node's name with its colour. @param {string} name @param {number} id its broker id */
export function nodeChip(name, id) {
  return h('span', { class: 'node-chip' }, h('i', { style: { background: nodeColor(id) } }), name);
}

/** A bar that is filled to `fraction`. @param {number} fraction @param {string} label @param {Tone} [tone] by default warn from 75 %, bad from 90 % */
export function meter(fraction, label, tone) {
  const f = Math.min(1, Math.max(0, fraction || 0));
  return h('span', { class: ['meter', tone ?? (f >= 0.9 ? 'bad' : f >= 0.75 && 'warn')], role: 'img', 'aria-label': `${label}: ${percent(f)}` },
    h('i', { style: { width: `${f * 100}%` } }));
}

/** A row of headline figures. @param {({label: string, value: Child, tone?: Tone, hint?: string} | false | null | undefined)[]} items */
export function stats(items) {
  return h('dl', { class: 'stats' }, items.map((s) => s && h('div', { key: s.label, class: s.tone, title: s.hint }, h('dt', null, s.label), h('dd', null, s.value))));
}

/** Names and values. @param {([string, Child] | false | null | undefined)[]} pairs */
export function facts(pairs) {
  return h('dl', { class: 'facts' }, pairs.map((p) => p && [h('dt', null, p[0]), h('dd', null, p[1])]));
}

/**
 * Tabs are links that set one key of the query, and remove it for the first tab.
 * @param {{id: string, label: Child}[]} items @param {string | null} selected @param {{param?: string, label?: string}} [options]
 */
export function tabs(items, selected, { param = 'tab', label = 'Sections' } = {}) {
  const chosen = items.find((t) => t.id === selected) ?? items[0];
  return h('nav', { class: 'tabs', 'aria-label': label }, items.map((t, i) =>
    h('a', { key: t.id, href: withQuery({ [param]: i ? t.id : '' }), 'aria-current': t === chosen ? 'true' : undefined }, t.label)));
}

/** A choice between a few values, all visible. @template {string} T @param {string} label @param {{id: T, label: Child}[]} items @param {T} selected @param {(id: T) => void} onSelect */
export function segmented(label, items, selected, onSelect) {
  return h('div', { class: 'segmented', role: 'group', 'aria-label': label }, items.map((t) =>
    h('button', { type: 'button', key: t.id, 'aria-pressed': t.id === selected, onclick: () => onSelect(t.id) }, t.label)));
}

/** A message within a page. @param {Tone} tone @param {...Child} content */
export function notice(tone, ...content) {
  return h('div', { class: ['notice', tone], role: tone === 'bad' ? 'alert' : undefined }, ...content);
}

/** What to show where there is nothing: say why, and the next step. @param {string} title @param {...Child} help */
export function emptyState(title, ...help) {
  return h('div', { class: 'empty' }, h('p', { class: 'empty-title' }, title), help.map((c) => (typeof c === 'string' ? h('p', null, c) : /** @type {Node} */ (c))));
}

/** @param {unknown} error */
export function messageOf(error) {
  return error instanceof Error ? error.message : String(error);
}

/** A failed request. Null gives nothing, so that it can stand above data that may be stale. @param {unknown} error @param {() => void} [retry] */
export function errorState(error, retry) {
  if (!error) return null;
  const status = error instanceof ApiError ? error.status : -1;
  const title = { 0: 'No answer', 401: 'Not logged in', 403: 'Not allowed', 404: 'Not found', 503: 'Not available yet' }[status] ?? 'That failed';
  return h('div', { class: 'error-state notice bad', role: 'alert' },
    h('span', null, h('strong', null, `${title}. `), messageOf(error)), retry && button('Try again', retry, { small: true }));
}

/** Shown until the first answer. */
export function loading(text = 'Loading…') {
  return h('p', { class: 'loading', role: 'status' }, text);
}

/** Text to paste elsewhere, with a button that copies it. @param {string} text */
export function snippet(text) {
  return h('div', { class: 'snippet' }, h('pre', null, text), copyButton(text));
}

/** Browsers offer the clipboard only over HTTPS and on loopback. @param {string} text */
export function copyButton(text, label = 'Copy') {
  return navigator.clipboard ? button(label, () => navigator.clipboard.writeText(text).then(() => toast('Copied')), { small: true, kind: 'quiet' }) : null;
}

/** Says something briefly in the corner. @param {string} text @param {Tone} [tone] */
export function toast(text, tone = 'neutral') {
  const region = document.getElementById('toasts');
  if (!region) return;
  const el = h('div', { class: ['toast', tone] }, text);
  region.replaceChildren(...[...region.children].slice(-2), el);
  region.hidePopover(); // shown again, it lies above a dialog that has opened since
  region.showPopover();
  setTimeout(() => el.remove(), tone === 'bad' ? 10_000 : 4000);
}
