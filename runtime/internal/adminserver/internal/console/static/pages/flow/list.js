// The flow as a table: a row for each source, channel, sink, topic and group, and for each agent with trouble of its own.
import { h } from '../../lib/dom.js';
import { clip, count, rate, unless } from '../../lib/format.js';
import { componentBadge, severity, toneOf } from '../../lib/health.js';
import { paged, table } from '../../lib/table.js';
import { badge } from '../../lib/ui.js';
import { rowOf } from './fold.js';
import { cardsOf, focusHref, focusOf, ownTrouble, placeOf } from './graph.js';

/** @typedef {import('./graph.js').Card} Card */

/** @param {Card} c */
const backlog = (c) => (c.category === 'channel' ? c.component?.size : unless(c.group?.lagUnknown, c.group?.lag));
/** @param {Card} c */
const fullName = (c) => (c.agent && c.component ? `${c.agent.name}/${c.name}` : c.name);

/** @param {import('../../lib/router.js').Page} page @param {import('./graph.js').Graph} graph */
export function flowTable(page, graph) {
  const agents = graph.agents.filter((a) => ownTrouble(a.state)).map((a) => ({ ...rowOf(a.state.id, [a], false), agent: a.state }));
  const rows = [...cardsOf(graph), ...agents].sort((a, b) => severity(b) - severity(a));
  return table({
    ...paged(page, rows, 50, {
      name: fullName, type: (c) => `${c.category} ${c.component?.kind}`, where: (c) => (c.agent ? placeOf(c.agent) : ''), state: (c) => -severity(c),
      rate: (c) => c.rate, backlog: (c) => backlog(c) ?? -1, errors: (c) => c.component?.errors ?? -1,
    }),
    label: 'Flow', key: (c) => c.id, empty: 'Nothing matches.',
    columns: [
      { label: 'Name', sort: 'name', class: 'flow-row-name', cell: (c) => h('a', { href: c.href }, clip(fullName(c), 120)) },
      { label: 'Type', sort: 'type', wide: true, class: 'nowrap', cell: (c) => [c.category, h('span', { class: 'muted' }, ` ${c.component?.kind.split('.').at(-1) ?? ''}`)] },
      { label: 'Runs on', sort: 'where', wide: true, class: 'nowrap', cell: (c) => c.agent && placeOf(c.agent) },
      {
        label: 'State', sort: 'state', cell: (c) => [
          c.component ? componentBadge(c.component, c.agent?.instances) : badge(c.group?.stalled ? 'stalled' : c.health, toneOf(c)),
          h('span', { class: 'muted break wide' }, ` ${clip(c.component?.reason ?? c.reason, 90)}`),
        ],
      },
      { label: 'Rate', sort: 'rate', numeric: true, cell: (c) => rate(c.stages ? undefined : c.rate) },
      { label: 'Backlog', sort: 'backlog', numeric: true, wide: true, cell: (c) => count(backlog(c)) },
      { label: 'Errors', sort: 'errors', numeric: true, wide: true, cell: (c) => count(c.component?.errors) },
      { label: 'Path', hideLabel: true, wide: true, cell: (c) => h('a', { href: focusHref(focusOf(c)), 'aria-label': `Focus on ${fullName(c)}` }, 'Focus') },
    ],
  });
}
