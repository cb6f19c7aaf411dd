// The URL's hash holds the whole state: #/PAGE/PATH…?QUERY.
import { queryString } from './api.js';

/**
 * What a page's `mount` gets.
 * @typedef {object} Page
 * @property {HTMLElement} root an empty element to fill
 * @property {string[]} path the decoded segments after the page's name; a change mounts the page again
 * @property {URLSearchParams} query always the current one
 * @property {AbortSignal} signal aborts when the page is left
 * @property {(changes: import('./api.js').Query, options?: {push?: boolean}) => void} setQuery
 *   merges `changes` into the URL (an empty value removes its key) and calls the `onQuery` listeners
 * @property {(listener: () => void) => void} onQuery
 *   called after setQuery, and when a link or Back changes only the query; without one, those mount the page again
 * @property {(title: string) => void} setTitle
 */

/** A link within the console: href(['topics', name], {tab: 'messages'}). @param {string | (string | number)[]} path @param {import('./api.js').Query} [query] */
export function href(path, query) {
  return `#/${[path].flat().map(encodeURIComponent).join('/')}${queryString(query)}`;
}

/** @param {string | (string | number)[]} path @param {import('./api.js').Query} [query] */
export function navigate(path, query) {
  location.hash = href(path, query);
}

/** The current location. */
export function current() {
  const [, path = '', query = ''] = /^#?\/?([^?]*)\??(.*)$/s.exec(location.hash) ?? [];
  return { path: path.split('/').filter(Boolean).map(decode), query: new URLSearchParams(query) };
}

/** A link to the current location with some of its query changed. @param {import('./api.js').Query} changes */
export function withQuery(changes) {
  const { path, query } = current();
  return href(path, { ...Object.fromEntries(query), ...changes });
}

/** @param {string} segment */
function decode(segment) {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment; // typed by hand, with a bare %
  }
}
