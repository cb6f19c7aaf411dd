// Reads definitions from the node, and says where topologies run and come from.
import { ApiError, get } from '../../lib/api.js';
import { h } from '../../lib/dom.js';
import { notice } from '../../lib/ui.js';

/** @typedef {{name: string, text: string, masked?: string}} ShownFile masked has the same lines without their secrets */
/** @typedef {API.TopologySource & {files: ShownFile[]}} Source */

/**
 * A version of a definition, by default the deployed one.
 * @param {string} name @param {{node?: string, version?: number, signal?: AbortSignal}} options @returns {Promise<Source>}
 */
export async function loadSource(name, { node, version, signal }) {
  /** @type {API.TopologySource} */
  const source = await get('/api/v1/topology/definition', { name, node, version }, { signal });
  // A textarea has only LF, and the node reads CRLF and a byte order mark alike.
  const files = (source.definition.files ?? []).map((f, i) => ({
    name: f.name, text: f.text.replace(/^\uFEFF/, '').replace(/\r\n?/g, '\n'), masked: source.masked?.[i],
  }));
  return { ...source, files };
}

/** For catch: a 404 becomes undefined. @param {unknown} error */
export function unlessMissing(error) {
  if (!(error instanceof ApiError && error.status === 404)) throw error;
  return undefined;
}

/**
 * The topology of a name: that of `node` if one is named, since each node has its own files.
 * @param {string} name @param {string | undefined} node @param {AbortSignal} signal
 */
export async function findTopology(name, node, signal) {
  /** @type {API.TopologyList} */
  const list = await get('/api/v1/topology/list', {}, { signal });
  const named = (list.topologies ?? []).filter((t) => t.name === name);
  return named.find((t) => (node ? t.node === node : t.version)) ?? named.at(0);
}

/** The node to ask about a topology; none for one that the cluster stores. @param {API.NodeTopology | undefined} t */
export const ownerOf = (t) => (t && !t.version ? t.node : undefined);

/** @param {API.NodeTopology} t */
export function nodesOf(t) {
  const nodes = Object.values(t.nodes ?? {}).flatMap((hosts) => (hosts ?? []).map((n) => n.name ?? `node ${n.node}`));
  const selectors = Object.values(t.selectors ?? {}).map((selector) => (selector ? `hosts with ${selector}` : 'all hosts'));
  return t.version ? [...new Set([...nodes, ...selectors])].sort() : [t.node];
}

/** How to change a topology that the console cannot edit; null for the others. @param {API.NodeTopology} t */
export function howToChange(t) {
  if (t.origin !== 'files' && t.origin !== 'remote') return null;
  const where = h('code', null, (t.files ?? []).join(' '));
  return t.origin === 'files'
    ? notice('info', `${t.node} was started with `, where, '. Edit the files there: the node reads them again when they change, and on Reload. ',
      'To edit it here and keep versions, take the files off the node’s command line and run ', h('code', null, 'sluice deploy'), ' with them.')
    : notice('info', `${t.node} reads this from `, where, '. Change it there: the node checks for changes by itself, and on Reload.');
}

/** The last part of a path. @param {string} path */
export const baseName = (path) => path.slice(path.lastIndexOf('/') + 1);
