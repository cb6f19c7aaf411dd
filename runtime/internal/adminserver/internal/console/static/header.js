// The bar at the top, and the banner below it.
import { showHelp } from './keys.js';
import { connection, get, token } from './lib/api.js';
import { h, render, svg } from './lib/dom.js';
import { time } from './lib/format.js';
import { poll } from './lib/poll.js';
import { href } from './lib/router.js';
import { logOut, session } from './lib/session.js';
import { badge, button } from './lib/ui.js';
import { loginDialog } from './login.js';
import { pages } from './pages.js';
import { openSearch } from './search.js';

const themeKey = 'sluice.theme';
const systemDark = matchMedia('(prefers-color-scheme: dark)');
const html = document.documentElement;
html.dataset.theme = localStorage.getItem(themeKey) ?? '';

/** Switches to the other theme. Choosing the system's own follows the system again. */
export function toggleTheme() {
  const system = systemDark.matches ? 'dark' : 'light';
  const next = (html.dataset.theme || system) === 'dark' ? 'light' : 'dark';
  html.dataset.theme = next === system ? '' : next;
  localStorage.setItem(themeKey, html.dataset.theme);
}

/** @param {...SVGElement} shapes */
const icon = (...shapes) => svg('svg', { class: 'icon', viewBox: '0 0 16 16', 'aria-hidden': true }, shapes);

/** @param {import('./pages.js').PageEntry | undefined} shown @param {() => void} onUserChange */
export function renderHeader(shown, onUserChange) {
  const admitted = session.role !== 'open';
  const top = /** @type {HTMLElement} */ (document.getElementById('top'));
  render(top,
    h('a', { class: 'skip', href: '#main', onclick: skipToContent }, 'Skip to content'),
    h('a', { class: 'brand', href: href('flow'), title: session.version }, h('img', { src: 'console/icon.svg', alt: '', width: 22, height: 22 }), 'sluice'),
    admitted && h('nav', { 'aria-label': 'Pages' }, pages.map((p) => h('a', { href: href(p.name), 'aria-current': p === shown ? 'page' : undefined }, p.title))),
    h('div', { class: 'top-tools' },
      admitted && h('button', { type: 'button', class: 'top-search', 'aria-label': 'Search', onclick: openSearch },
        icon(svg('circle', { cx: 7, cy: 7, r: 4.5 }), svg('path', { d: 'm10.5 10.5 3.5 3.5' })), h('span', null, 'Search'), h('kbd', null, '/')),
      admitted && h('span', { class: 'top-user', title: `${session.principal} on node ${session.node}` },
        h('span', { class: 'top-name truncate' }, `${session.principal.startsWith('User:') ? session.principal.slice(5) : 'local'}@${session.node}`),
        badge(session.role, session.role === 'admin' ? 'info' : 'neutral')),
      admitted && (token.get()
        ? button('Log out', () => logOut().finally(onUserChange), { kind: 'quiet' })
        : (session.passwordLogin || session.tokenLogin) && button('Log in', () => void loginDialog(onUserChange), { kind: 'quiet' })),
      button(icon(svg('circle', { cx: 8, cy: 8, r: 6 }), svg('path', { d: 'M8 2a6 6 0 0 1 0 12z', fill: 'currentColor' })), toggleTheme,
        { kind: 'quiet', label: 'Switch theme', title: 'Switch between light and dark' }),
      h('span', { class: 'wide' }, button('?', showHelp, { kind: 'quiet', label: 'Keyboard shortcuts', title: 'Keyboard shortcuts' }))));
  revealCurrentPage();
}

/** On a narrow screen the navigation scrolls. */
function revealCurrentPage() {
  const link = document.querySelector('#top [aria-current]'), nav = link?.parentElement;
  if (link && nav) nav.scrollLeft += link.getBoundingClientRect().left - nav.clientWidth / 2;
}
matchMedia('(max-width: 720px)').addEventListener('change', revealCurrentPage);

/** The hash belongs to the router. @param {Event} event */
function skipToContent(event) {
  event.preventDefault();
  document.getElementById('main')?.focus();
}

/** Shows a banner from a request that got no answer until the node answers again. */
export function watchConnection() {
  const banner = /** @type {HTMLElement} */ (document.getElementById('banner'));
  /** @type {AbortController | undefined} */
  let outage;
  connection.addEventListener('unreachable', () => {
    if (outage) return;
    outage = new AbortController();
    document.body.classList.add('offline');
    render(banner, h('strong', null, `${session.node ? `Node ${session.node}` : 'The node'} has not answered since ${time(Date.now())}. `),
      'What you see is out of date; retrying. The console of any other node shows the whole cluster too.');
    poll((signal) => get('/api/v1/session', {}, { signal, timeout: 3000 }), { signal: outage.signal });
  });
  connection.addEventListener('reachable', () => {
    outage?.abort();
    outage = undefined;
    document.body.classList.remove('offline');
    render(banner);
  });
}
