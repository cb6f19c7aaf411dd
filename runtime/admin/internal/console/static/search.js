// The search dialog: one box for pages, topics, groups and components.
import { openDialog } from './lib/dialog.js';
import { h, render } from './lib/dom.js';
import { href } from './lib/router.js';
import { pages } from './pages.js';

/** @typedef {{kind: string, name: string, href: string}} Hit */

export function openSearch() {
  /** @type {Hit[]} */
  let hits = [];
  let selected = 0;
  const list = h('div', { id: 'search-hits', class: 'search-hits', role: 'listbox', 'aria-label': 'Results' });
  const input = h('input', {
    type: 'text', role: 'combobox', 'aria-label': 'Search', 'aria-controls': list.id, 'aria-expanded': true, autocomplete: 'off', spellcheck: 'false',
    placeholder: 'Topic, group, component or page', oninput: find, onkeydown: move,
  });
  const dialog = openDialog('Search', null, input, list);

  function find() {
    const text = input.value.trim().toLowerCase();
    hits = pages.map((p) => ({ kind: 'page', name: p.title, href: href(p.name) })).filter((p) => p.name.toLowerCase().includes(text));
    selected = 0;
    draw();
  }

  function draw() {
    render(list, hits.map((hit, i) => h('a', { id: `search-hit-${i}`, role: 'option', tabindex: -1, href: hit.href, 'aria-selected': i === selected, onclick: dialog.close },
      h('span', { class: 'truncate' }, hit.name), h('span', { class: 'muted' }, hit.kind))));
    input.setAttribute('aria-activedescendant', hits.length ? `search-hit-${selected}` : '');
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
