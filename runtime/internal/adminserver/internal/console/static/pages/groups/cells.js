// What the list and the page of a group both show.
import { h } from '../../lib/dom.js';
import { clip, count, duration } from '../../lib/format.js';
import { href } from '../../lib/router.js';
import { badge } from '../../lib/ui.js';

/** @param {string} state @param {boolean} [stalled] */
export function stateBadge(state, stalled) {
  if (stalled) return badge('Stalled', 'warn', 'It has lag and no members');
  return badge(state.replace(/(.)([A-Z])/g, '$1 $2') || 'Unknown', state === 'Stable' ? 'ok' : state === 'Empty' ? 'neutral' : 'warn');
}

/** A count that is negative when unknown. @param {number} n */
export const known = (n) => count(n < 0 ? undefined : n);

/** Offsets come as strings, because they may pass 2^53. @param {string} text */
export const offset = (text) => (text.startsWith('-') ? count(undefined) : count(BigInt(text)));

/** With lag, an age of 0 means that it is not known. @param {number} seconds @param {number} lag */
export const age = (seconds, lag) => duration(lag < 0 || (lag > 0 && !seconds) ? undefined : seconds);

/** @param {string} topic */
export const topicLink = (topic) => h('a', { href: href(['topics', topic]) }, topic);

/** Clients choose these names, and they may be empty or 32 KiB long. @param {string} name */
export const shownName = (name) => clip(name, 200) || '(empty name)';
