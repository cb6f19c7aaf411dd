// What the list and the page of a host both show.
import { h } from '../../lib/dom.js';
import { clip, count } from '../../lib/format.js';
import { severity, toneOf } from '../../lib/health.js';
import { href } from '../../lib/router.js';
import { badge, facts, panel } from '../../lib/ui.js';

/** @param {API.FleetHost} host */
export function hostBadge(host) {
  if (host.state === 'connected') return badge(['healthy', 'warning', 'failing'][severity(host)], toneOf(host));
  return badge(host.state, severity(host) ? toneOf(host) : 'neutral');
}

/** The events on a host that no sink is working on. @param {API.FleetHost} host */
export const strandedOn = (host) => (['stopped', 'left'].includes(host.state) ? host.ledger.held : host.stranded ?? 0);

/** @param {API.FleetHost} host */
export const labelsOf = (host) => Object.entries(host.labels ?? {}).map(([key, value]) => `${key}=${value}`);

/** Whether a host has yet to start the version that it should run. @param {{version: number, wanted?: number}} topology */
export const isBehind = ({ version, wanted }) => Boolean(wanted) && wanted !== version;

/** @param {HTMLElement[]} items @param {number} most */
const some = (items, most) => h('span', { class: 'hosts-list' }, items.slice(0, most), items.length > most && h('span', { class: 'muted' }, `+${items.length - most}`));

/** @param {API.FleetHost} host */
export function labelLinks(host, most = Infinity) {
  return some(labelsOf(host).map((label) => h('a', { class: 'badge', href: href('hosts', { q: label }), title: label }, clip(label, 32))), most);
}

/** @param {API.FleetHost} host */
export function revisions(host, most = Infinity) {
  return some((host.topologies ?? []).map((t) => h('span', { class: 'nowrap', title: t.error },
    h('a', { href: href(['deploy', t.name], { node: host.name }) }, clip(t.name, 40)), ' ',
    isBehind(t) ? badge(`${t.version ? `v${t.version} ` : ''}→ v${t.wanted}`, t.error ? 'bad' : 'info') : h('span', { class: 'muted' }, versionOf(t)))), most);
}

/** @param {API.HostTopology} t */
function versionOf({ version, draining }) {
  if (draining) return `${version ? `v${version}, ` : ''}draining ${count(draining)}`;
  return version ? `v${version}` : 'local';
}

/** @param {API.Fleet | API.FleetHost} of */
export function ledgerPanel({ ledger, topics }) {
  const reached = Object.entries(topics ?? {}).sort((a, b) => b[1] - a[1])
    .map(([name, records]) => h('span', { class: 'nowrap' }, h('a', { href: href(['topics', name]) }, clip(name, 40)), ` ${count(records)}`));
  return panel('Ledger', null, facts([
    ['Received', count(ledger.received)], ledger.copied > 0 && ['Copied', count(ledger.copied)], ledger.carried > 0 && ['Carried', count(ledger.carried)],
    ['Delivered', count(ledger.delivered)], ['Held', count(ledger.held)], ['Dropped', count(ledger.dropped)], ['Dead-lettered', count(ledger.deadLettered)],
    ['Unaccounted', ledger.unaccounted ? badge(count(ledger.unaccounted), 'bad') : '0'], reached.length > 0 && ['In topics', some(reached, 50)],
  ]));
}
