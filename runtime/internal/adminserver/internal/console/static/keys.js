// Keyboard shortcuts.
import { toggleTheme } from './header.js';
import { openDialog } from './lib/dialog.js';
import { h } from './lib/dom.js';
import { checkbox } from './lib/form.js';
import { navigate } from './lib/router.js';
import { session } from './lib/session.js';
import { pages } from './pages.js';
import { openSearch } from './search.js';

const chordTimeout = 1500;
const offKey = 'sluice.shortcuts-off'; // single keys get in the way of speech input

export function showHelp() {
  /** @type {[string[], string][]} */
  const rows = [
    [['/'], 'Search topics, groups, components and pages'],
    ...pages.map((p) => /** @type {[string[], string]} */ ([['g', p.key], p.title])),
    [['t'], 'Switch between light and dark'],
    [['Enter'], 'On an edge of the flow: show the events passing'],
    [['Esc'], 'Close a dialog or drawer'],
    [['?'], 'This help'],
  ];
  openDialog('Keyboard shortcuts', null,
    h('dl', { class: 'facts' }, rows.map(([keys, what]) => [h('dt', null, keys.map((k) => [h('kbd', null, k), ' '])), h('dd', null, what)])),
    checkbox('Use single-key shortcuts', {
      checked: !localStorage.getItem(offKey), onchange: () => localStorage.setItem(offKey, localStorage.getItem(offKey) ? '' : 'true'),
    }));
}

export function listenForKeys() {
  let chordUntil = 0;
  addEventListener('keydown', (event) => {
    const typing = event.target instanceof Element && event.target.closest('input, textarea, select, dialog');
    if (typing || event.defaultPrevented || event.ctrlKey || event.metaKey || event.altKey || session.role === 'open' || localStorage.getItem(offKey)) return;
    const chord = event.timeStamp < chordUntil;
    const page = chord && pages.find((p) => p.key === event.key);
    chordUntil = 0;
    if (page) navigate(page.name);
    else if (chord) return;
    else if (event.key === 'g') chordUntil = event.timeStamp + chordTimeout;
    else if (event.key === '/') openSearch();
    else if (event.key === '?') showHelp();
    else if (event.key === 't') toggleTheme();
    else return;
    event.preventDefault();
  });
}
