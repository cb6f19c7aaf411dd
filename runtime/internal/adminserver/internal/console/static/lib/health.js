// How the health and the state of agents' components read, the same on every page.
import { count } from './format.js';
import { href } from './router.js';
import { badge } from './ui.js';

/** 0 for ok, 1 for a warning, 2 for an error. @param {{health: string}} of */
export const severity = ({ health }) => ['warning', 'error'].indexOf(health) + 1;

/** @param {{health: string}} of */
export const toneOf = (of) => /** @type {const} */ (['ok', 'warn', 'bad'])[severity(of)];

/** One word. @param {API.ComponentState} c */
export function stateOf(c) {
  if (c.health === 'error') return c.state === 'FAILED' ? 'failed' : 'failing';
  if (c.paused) return 'paused';
  if (c.blocked) return 'blocked';
  if (c.health === 'warning' && c.state === 'RUNNING') return c.fill >= 0.99 ? 'full' : 'warning';
  return c.state.toLowerCase();
}

/** "on 3 of 20" for a merged component of which some instances are not healthy; else ''. @param {API.ComponentState} c @param {number} [instances] */
export const spreadOf = ({ unhealthy }, instances = 1) => (unhealthy && instances > 1 ? `on ${count(unhealthy)} of ${count(instances)}` : '');

/** @param {API.ComponentState} c @param {number} [instances] */
export function componentBadge(c, instances) {
  return badge(`${stateOf(c)} ${spreadOf(c, instances)}`.trim(), c.paused && c.health === 'ok' ? 'warn' : toneOf(c), c.reason);
}

/** The page of a component: all its instances, or that on `node`. @param {string} topology @param {string} path agent/a1/sink/k1 @param {string} [node] */
export const componentHref = (topology, path, node) => href(['flow', topology, ...path.split('/').slice(1), ...(node ? [node] : [])]);
