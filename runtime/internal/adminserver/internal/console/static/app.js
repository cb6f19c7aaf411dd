// Starts the console: finds out who the user is, and mounts the page that the URL names.
import { watchFaults } from './faults.js';
import { renderHeader, watchConnection } from './header.js';
import { listenForKeys } from './keys.js';
import { aborted, connection } from './lib/api.js';
import { closeAll } from './lib/dialog.js';
import { h, render } from './lib/dom.js';
import { pause } from './lib/poll.js';
import { current, href, withQuery } from './lib/router.js';
import { loadSession, session, shareSession } from './lib/session.js';
import { emptyState, errorState, pageHeader, toast } from './lib/ui.js';
import { loginPage } from './login.js';
import { pages } from './pages.js';

const main = /** @type {HTMLElement} */ (document.getElementById('main'));
let mounted = { path: '', left: new AbortController(), listeners: /** @type {(() => void)[]} */ ([]) };

/** @param {string} title */
function setTitle(title) {
  document.title = `${title} · sluice`;
}

async function mount() {
  mounted.left.abort();
  closeAll();
  const { path } = current();
  const { left: { signal }, listeners } = mounted = { path: href(path), left: new AbortController(), listeners: /** @type {(() => void)[]} */ ([]) };
  const entry = pages.find((p) => p.name === (path[0] ?? 'flow'));
  const root = h('div', { class: 'page' });
  main.replaceChildren(root);
  renderHeader(entry, mount);
  watchFaults();
  if (session.role === 'open') {
    setTitle('Log in');
    return loginPage(root, mount);
  }
  setTitle(entry?.title ?? 'No such page');
  if (!entry) return render(root, pageHeader('No such page'), emptyState('This link leads nowhere.', h('a', { href: href('flow') }, 'Go to the flow')));

  /** @type {import('./lib/router.js').Page} */
  const page = {
    root, signal, path: path.slice(1),
    get query() { return current().query; },
    setQuery(changes, { push } = {}) {
      if (signal.aborted) return;
      history[push ? 'pushState' : 'replaceState'](null, '', withQuery(changes));
      for (const listener of listeners) listener();
    },
    onQuery: (listener) => void listeners.push(listener),
    setTitle: (title) => void (signal.aborted || setTitle(title)),
  };
  try {
    const module = await import(entry.module);
    if (!signal.aborted) await module.mount(page);
  } catch (error) {
    // A browser remembers a failed import until the next load.
    if (!aborted(error)) render(root, pageHeader(entry.title), errorState(error, () => location.reload()));
  }
}

function followLink() {
  if (href(current().path) === mounted.path && mounted.listeners.length) {
    for (const listener of mounted.listeners) listener();
    return;
  }
  const samePath = href(current().path) === mounted.path;
  mount();
  if (!samePath) scrollTo(0, 0);
  main.focus({ preventScroll: true });
}

/** After a 401: the session has ended, or the node was restarted with other roles. */
async function checkSession() {
  const before = `${session.role} ${session.principal}`;
  await loadSession().catch(() => {}); // the banner says so
  if (before === `${session.role} ${session.principal}`) return;
  toast('Your session has ended.', 'warn');
  mount();
}

watchConnection();
await shareSession();
for (;;) {
  try {
    await loadSession();
    break;
  } catch (error) {
    render(main, h('div', { class: 'page' }, pageHeader('sluice'), errorState(error)));
    await pause(mounted.left.signal, 2000);
  }
}
addEventListener('hashchange', followLink);
connection.addEventListener('unauthenticated', checkSession);
listenForKeys();
mount();
