// The client of the admin API. Paths are the API's own: get('/api/v1/status').

/** @typedef {Record<string, string | number | bigint | boolean | null | undefined | readonly (string | number)[]>} Query */
/** @typedef {{signal?: AbortSignal, query?: Query, timeout?: number}} Options timeout is in milliseconds */

const tokenKey = 'sluice.session';
const readTimeout = 35_000; // above every long poll
const changeTimeout = 120_000;

/** Fires `reachable`, `unreachable` and `unauthenticated`. */
export const connection = new EventTarget();

/** A refusal by the node, or with status 0 no answer at all. */
export class ApiError extends Error {
  /** @param {string} message @param {number} status @param {any} [body] the decoded answer */
  constructor(message, status, body) {
    super(message);
    this.status = status;
    this.body = body;
    /** @type {string} */
    this.kind = body?.kind ?? '';
    /** @type {any[]} where a definition is wrong */
    this.faults = body?.faults ?? [];
  }
}

/** The session's token. It is in sessionStorage and not in a cookie, which the host's other ports would get too. */
export const token = {
  get: () => sessionStorage.getItem(tokenKey) ?? '',
  /** @param {string} value */
  set: (value) => (value ? sessionStorage.setItem(tokenKey, value) : sessionStorage.removeItem(tokenKey)),
};

/** Leaves out what is empty or false. @param {Query} [query] */
export function queryString(query = {}) {
  const params = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) {
    for (const v of [value].flat()) if (v !== undefined && v !== null && v !== '' && v !== false) params.append(name, String(v));
  }
  return params.size ? `?${params}` : '';
}

/** Whether `error` only says that the page was left. @param {unknown} error */
export function aborted(error) {
  return error instanceof DOMException && error.name === 'AbortError';
}

/**
 * Sends a request, and returns the response if it is a success.
 * @param {'GET' | 'POST'} method @param {string} path @param {Options & {body?: unknown}} [options]
 */
export async function request(method, path, { signal, query, body, timeout } = {}) {
  /** @type {Record<string, string>} */
  const headers = { 'X-Requested-With': 'sluice-console' }; // a 401 then opens no password dialog
  if (token.get()) headers.Authorization = `Session ${token.get()}`;
  if (method === 'POST') headers['Content-Type'] = 'application/json';
  const limit = AbortSignal.timeout(timeout ?? (method === 'GET' ? readTimeout : changeTimeout));
  let response;
  try {
    // Relative, so that a proxy may serve the console below a path.
    response = await fetch(`.${path}${queryString(query)}`, {
      method, headers, body: method === 'POST' ? JSON.stringify(body ?? {}) : undefined, signal: signal ? AbortSignal.any([signal, limit]) : limit,
    });
  } catch (error) {
    if (signal?.aborted) throw error;
    connection.dispatchEvent(new Event('unreachable'));
    const what = limit.aborted ? 'The node did not answer in time.' : 'The node cannot be reached.';
    throw new ApiError(method === 'POST' ? `${what} Check whether the change was made before you repeat it.` : what, 0);
  }
  connection.dispatchEvent(new Event('reachable'));
  if (response.ok) return response;
  const problem = await response.json().catch(() => undefined);
  if (response.status === 401 && path !== '/api/v1/login') connection.dispatchEvent(new Event('unauthenticated'));
  throw new ApiError(problem?.error ?? `The node answered ${response.status} ${response.statusText}.`, response.status, problem);
}

/**
 * @template {keyof API.Get} P
 * @param {P} path @param {Query} [query] @param {Options} [options] @returns {Promise<API.Get[P]>}
 */
export async function get(path, query, options) {
  return (await request('GET', path, { ...options, query })).json();
}

/**
 * @template {keyof API.Post} P
 * @param {P} path @param {API.Post[P]['request']} body @param {Options} [options] @returns {Promise<API.Post[P]['response']>}
 */
export async function post(path, body, options) {
  return (await request('POST', path, { ...options, body })).json();
}

/** Has the browser save `content` as a file. @param {string} name @param {Blob | string} content */
export function save(name, content) {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob([content], { type: 'application/octet-stream' }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

/** Saves the answer to a GET; a plain link would lack the session. @param {string} name @param {string} path @param {Query} [query] */
export async function download(name, path, query) {
  save(name, await (await request('GET', path, { query, timeout: changeTimeout })).blob());
}
