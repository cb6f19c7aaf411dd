// The search dialog: one box for pages, topics, groups and components.
import { get } from './lib/api.js';
import { openDialog } from './lib/dialog.js';
import { h, render } from './lib/dom.js';
import { componentHref } from './lib/health.js';
import { pause } from './lib/poll.js';
import { href } from './lib/router.js';
import { messageOf } from './lib/ui.js';
import { pages } from './pages.js';

/** @typedef {{kind: string, name: string, href: string}} Hit */

const hitsMax = 12;

/** @param {API.Overview} overview @returns {Hit[]} */
function hitsIn({ topics, groups, agents }) {
  return [
    ...(topics ?? []).map(({ name }) => ({ kind: 'topic', name, href: href(['topics', name]) })),
    ...(groups ?? []).map(({ name }) => ({ kind: 'group', name, href: href(['groups', name]) })),
    ...(agents ?? []).flatMap((a) => [
      { kind: `agent of ${a.topology}`, name: a.name, href: href('flow', { q: a.name }) },
      ...(a.components ?? []).map((c) => ({ kind: c.category, name: `${a.name}/${c.name}`, href: componentHref(a.topology, c.path) })),
    ]),
  ];
}

/** The whole name first, then its beginning, then any part. @param {Hit[]} hits @param {string} text in lower case */
function best(hits, text) {
  /** @param {Hit} hit */
  const rank = ({ name }) => (name.toLowerCase() === text ? 0 : name.toLowerCase().startsWith(text) ? 1 : 2);
  return hits.filter((hit) => hit.name.toLowerCase().includes(text)).sort((a, b) => rank(a) - rank(b));
}

export function openSearch() {
  /** @type {Hit[]} */
  let hits = [];
  /** @type {Hit[]} the node's latest answer */
  let remote = [];
  let selected = 0, typed = new AbortController();
  const list = h('div', { id: 'search-hits', class: 'search-hits', role: 'listbox', 'aria-label': 'Results' });
  const input = h('input', {
    type: 'text', role: 'combobox', 'aria-label': 'Search', 'aria-controls': list.id, 'aria-expanded': true, autocomplete: 'off', spellcheck: 'false',
    placeholder: 'Topic, group, component or page', oninput: find, onkeydown: move,
  });
  const status = h('p', { class: 'muted', role: 'status' });
  const dialog = openDialog('Search', null, input, list, status);

  async function find() {
    typed.abort();
    typed = new AbortController();
    const signal = AbortSignal.any([typed.signal, dialog.signal]), text = input.value.trim().toLowerCase();
    const local = pages.map((p) => ({ kind: 'page', name: p.title, href: href(p.name) }));
    show([...local, ...remote], text, '');
    if (!text) return;
    try {
      await pause(signal, 120);
      remote = hitsIn(await get('/api/v1/overview', { filter: text, limit: 200, merge: true }, { signal }));
      show([...local, ...remote], text, 'Nothing has such a name.');
    } catch (error) {
      if (!signal.aborted) render(status, messageOf(error));
    }
  }

  /** @param {Hit[]} all @param {string} text @param {string} otherwise */
  function show(all, text, otherwise) {
    const found = best(all, text);
    [hits, selected] = [found.slice(0, hitsMax), 0];
    render(status, found.length > hitsMax ? 'There are more: keep typing.' : !found.length && otherwise);
    draw();
  }

  function draw() {
    render(list, hits.map((hit, i) => h('a', { id: `search-hit-${i}`, role: 'option', tabindex: -1, href: hit.href, 'aria-selected': i === selected, onclick: dialog.close },
      h('span', { class: 'truncate' }, hit.name), h('span', { class: 'muted' }, hit.kind))));
    input.setAttribute('aria-activedescendant', hits.length ? `search-hit-${selected}` : '');
    list.hidden = !hits.length;
    input.ariaExpanded = String(hits.length > 0);
    list.children[selected]?.scrollIntoView({ block: 'nearest' });
  }

  /** @param {KeyboardEvent} event */
  function move(event) {
    const step = { ArrowDown: 1, ArrowUp: hits.length - 1 }[event.key];
    if (!hits.length || (step === undefined && event.key !== 'Enter')) return;
    event.preventDefault();
    if (step === undefined) return /** @type {HTMLElement} */ (list.children[selected]).click();
    selected = (selected + step) % hits.length;
    draw();
  }

  find();
}
