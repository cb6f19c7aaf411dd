// Who uses the console, and what they may do.
import { get, post, token } from './api.js';

/** Filled before any page mounts. A login or logout mounts the page again. */
export const session = {
  principal: '',
  /** @type {string} open, reader or admin */
  role: 'open',
  node: '',
  version: '',
  allowChaos: false,
  /** Whether the node takes a password, and a token. */
  passwordLogin: false,
  tokenLogin: false,
};

/** Why the caller may not make changes, or '' if they may. For a button's `disabled`. */
export function needsAdmin() {
  return session.role === 'admin' ? '' : `This needs the admin role; ${session.principal} is a ${session.role}.`;
}

/** Why the caller may not kill or restart actors on this node, or ''. */
export function needsChaos() {
  return needsAdmin() || (session.allowChaos ? '' : 'The node was started without --allow-chaos.');
}

/** Asks the node who the caller is. */
export async function loadSession() {
  Object.assign(session, await get('/api/v1/session', {}, { timeout: 5000 }));
  if (token.get() && session.role === 'open') { // it has ended, and the caller may have a role without it
    token.set('');
    await loadSession();
  }
}

/** @param {{user?: string, password?: string, token?: string}} credentials */
export async function logIn(credentials) {
  token.set((await post('/api/v1/login', credentials)).session);
  await loadSession();
}

/** Ends the session. The token is forgotten even if the node cannot be told. */
export async function logOut() {
  try {
    await post('/api/v1/logout', {});
  } finally {
    token.set('');
  }
  await loadSession();
}

/** Gets the session of another tab, so that a link opened in a new one needs no login, and offers this tab's. */
export function shareSession() {
  const tabs = new BroadcastChannel('sluice.session');
  return new Promise((resolve) => {
    tabs.onmessage = ({ data }) => {
      if (data.wanted && token.get()) tabs.postMessage({ token: token.get() });
      if (data.token && !token.get() && !session.principal) resolve(token.set(data.token));
    };
    if (token.get()) return resolve(undefined);
    tabs.postMessage({ wanted: true });
    setTimeout(resolve, 60);
  });
}
