// The hosts that were removed, and the events that stayed on them.
import { h } from '../../lib/dom.js';
import { ago, bytes, clip, count } from '../../lib/format.js';
import { table } from '../../lib/table.js';
import { badge, facts, panel } from '../../lib/ui.js';

/** @param {API.RemovedHosts | undefined} removed */
export function removedPanel(removed) {
  if (!removed?.hosts) return null;
  const { hosts, unreported, stayed, deadLetters, unreadBytes, ledger, recent } = removed;
  /** @param {number | undefined} events */
  const lost = (events) => (events ? badge(count(events), 'bad') : '0');
  return [
    panel('Removed hosts', null, facts([
      ['Hosts', [count(hosts), unreported ? h('span', { class: 'muted' }, `, ${count(unreported)} without a report`) : null]],
      ['Received', count(ledger.received)],
      ['Delivered', count(ledger.delivered)],
      ['Stayed', [lost(stayed), stayed > 0 && h('span', { class: 'muted' }, ' The ledger has these as unaccounted.')]],
      ['Dead letters', lost(deadLetters)],
      ['Unread', unreadBytes ? badge(bytes(unreadBytes), 'bad') : bytes(0)],
    ])),
    recent?.length ? panel('Recently removed with events', null, table({
      label: 'Removed hosts', rows: recent, key: (host) => `${host.name} ${host.removed}`,
      columns: [
        { label: 'Host', class: 'nowrap', cell: (host) => clip(host.name, 48) },
        { label: 'Stayed', numeric: true, cell: (host) => (host.unreported ? 'unknown' : count(host.stayed ?? 0)) },
        { label: 'Dead letters', numeric: true, cell: (host) => (host.unreported ? 'unknown' : count(host.deadLetters ?? 0)) },
        { label: 'Unread', numeric: true, cell: (host) => (host.unreported ? 'unknown' : bytes(host.unreadBytes ?? 0)) },
        { label: 'Removed', numeric: true, cell: (host) => ago(host.removed) },
      ],
    })) : null,
  ];
}
