// Edits that are not applied yet. They may hold secrets, so they stay in this tab's sessionStorage, by user.
import { session } from '../../lib/session.js';

/**
 * @typedef {object} Draft
 * @property {API.Definition & {files: API.File[]}} definition
 * @property {string} revision of what it is an edit of, or "none"
 * @property {number} [version] likewise
 */

const prefix = () => `sluice.draft ${JSON.stringify(session.principal)} `;

/** @type {Map<string, Draft>} those that the storage had no room for */
const unsaved = new Map();
addEventListener('beforeunload', (event) => unsaved.size && event.preventDefault());

export const drafts = {
  names: () => [...new Set([...Object.keys(sessionStorage), ...unsaved.keys()])]
    .filter((key) => key.startsWith(prefix())).map((key) => key.slice(prefix().length)).sort(),

  /** @param {string} name @returns {Draft | null} */
  get: (name) => unsaved.get(prefix() + name) ?? JSON.parse(sessionStorage.getItem(prefix() + name) ?? 'null'),

  /** Returns whether it will survive a reload. @param {Draft} draft */
  set(draft) {
    const key = prefix() + draft.definition.name;
    try {
      sessionStorage.setItem(key, JSON.stringify(draft));
      unsaved.delete(key);
      return true;
    } catch {
      unsaved.set(key, draft);
      return false;
    }
  },

  /** @param {string} name */
  remove(name) {
    sessionStorage.removeItem(prefix() + name);
    unsaved.delete(prefix() + name);
  },
};
