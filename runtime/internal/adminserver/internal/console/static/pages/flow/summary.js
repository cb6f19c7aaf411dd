// What stands around the picture: nodes, failures, the ledger, and the first steps on an empty node.
import { inBanner } from '../../faults.js';
import { h } from '../../lib/dom.js';
import { ago, clip, count, plural } from '../../lib/format.js';
import { componentHref } from '../../lib/health.js';
import { href } from '../../lib/router.js';
import { badge, nodeChip, panel, snippet } from '../../lib/ui.js';

const failuresShown = 3;

/** The legend of the partitions' colours. @param {API.Overview} overview */
export function nodeLegend({ nodes, cluster, fleet }) {
  return h('span', { class: 'flow-nodes' }, (nodes ?? []).map((n) => h('a', { key: n.id, href: href('nodes'), title: n.reason },
    nodeChip(n.name, n.number), !n.up ? badge('down', 'bad') : cluster && !n.controllerOnly && h('span', { class: 'muted' }, `leads ${count(n.leaders)}`))),
  fleet && h('a', { href: href('hosts') }, plural(fleet.hosts, 'host'), fleet.connected < fleet.hosts && badge(`${count(fleet.hosts - fleet.connected)} offline`, 'warn')));
}

/** @param {API.Failure} failure */
function subjectLink({ subject, node, path, topology, others, reason }) {
  if (subject === 'cluster' && reason?.endsWith('sluice fleet list')) return h('a', { href: href('hosts', { only: 'failing' }) }, 'hosts');
  const [, kind, name] = /^(topic|group|node|host):(.*)$/s.exec(subject) ?? [];
  if (kind === 'topic' || kind === 'group' || kind === 'host') return h('a', { href: href([`${kind}s`, name]) }, `${kind} ${clip(name, 80)}`);
  if (path?.startsWith('agent/')) {
    const link = topology && /^agent\/[^/]+\/./.test(path) && subject.endsWith(path) ? componentHref(topology, path) : href('actors', { node, path });
    return h('a', { href: link }, `${clip(path.replace(/^agent\//, '').replaceAll('/', ' '), 80)} on ${node}${others ? ` and ${count(others)} more` : ''}`);
  }
  return h('a', { href: href('nodes') }, kind ? `node ${name}${path && path !== 'node' ? ` ${clip(path, 80)}` : ''}` : subject);
}

/** Without the subject, which stands before it. @param {API.Failure} failure */
function reasonOf({ subject, reason = '' }) {
  const named = `${subject.replace(':', ' ')} `;
  return clip(reason.startsWith(named) ? reason.slice(named.length) : reason, 400);
}

/** @param {API.Failure} failure */
function lettersLink({ reason = '' }) {
  return reason.includes('dead-letter') && [' · ', h('a', { href: href('dead-letters'), class: 'nowrap' }, 'see the letters')];
}

/** @param {API.Overview} overview */
export function failureList(overview) {
  const all = overview.failures ?? [], failures = all.filter((f) => !inBanner(f));
  if (!failures.length) return null;
  const total = overview.totals.failures - (all.length - failures.length);
  /** @param {API.Failure[]} some */
  const list = (some) => h('ul', null, some.map((f) => h('li', null,
    badge(f.health, f.health === 'error' ? 'bad' : 'warn'),
    h('span', null, subjectLink(f), ' ', reasonOf(f), lettersLink(f), f.since && h('span', { class: 'muted nowrap' }, ` · began ${ago(f.since)}`)))));
  return h('section', { class: ['flow-failures notice', failures[0].health === 'error' ? 'bad' : 'warn'], 'aria-label': 'Needs attention' },
    list(failures.slice(0, failuresShown)),
    failures.length > failuresShown && h('details', null, h('summary', null, plural(total - failuresShown, 'more problem')), list(failures.slice(failuresShown))));
}

/** Every event that came in is somewhere. @param {API.Ledger} l */
export function ledger(l) {
  /** @param {string} sign @param {number} n @param {string} what @param {{tone?: string | false, link?: string | false}} [options] */
  const term = (sign, n, what, { tone, link } = {}) => h('span', { key: what, class: 'nowrap' },
    sign && h('span', { class: 'flow-sign' }, `${sign} `), h('strong', { class: tone }, count(n)), ' ', link ? h('a', { href: link }, what) : what);
  return h('section', { class: 'flow-ledger', 'aria-label': 'Ledger' },
    h('h2', { title: 'Events of all agents, since each started' }, 'Ledger'),
    term('', l.received, 'received'), l.copied > 0 && term('+', l.copied, 'copied'), l.carried > 0 && term('+', l.carried, 'carried over'),
    term('=', l.delivered, 'delivered'), term('+', l.held, 'held'), term('+', l.dropped, 'dropped by rule'),
    term('+', l.deadLettered, 'dead-lettered', { tone: l.deadLettered > 0 && 'text-warn', link: l.deadLettered > 0 && href('dead-letters') }),
    h('span', { class: 'flow-verdict' }, badge(`${count(l.unaccounted)} unaccounted`, l.unaccounted ? 'bad' : 'ok')));
}

/** @param {API.Overview} overview */
export function firstSteps({ nodes, node, cluster }) {
  const kafka = nodes?.find((n) => n.name === node)?.kafka, server = `${location.origin}${location.pathname}`.replace(/\/$/, '');
  return h('div', { class: 'columns flow-start' },
    cluster && panel('Write to a topic', null,
      h('p', null, 'Create one under ', h('a', { href: href('topics') }, 'Topics'), kafka ? `, or point any Kafka client at ${kafka}:` : '.'),
      kafka && snippet(`export SLUICE_BOOTSTRAP_SERVER=${kafka}\nsluice topic create orders --partitions 6\necho hello | sluice topic produce orders\nsluice topic consume orders --group billing`)),
    panel('Run an agent', null,
      h('p', null, 'Paste a flume.conf or a YAML topology under ', h('a', { href: href('deploy') }, 'Deploy'), ', or send the file:'),
      snippet(`sluice deploy flume.conf --server ${server}`)),
    panel('Or watch one first', null, h('p', null, 'The demo runs a whole flow with a console of its own, and cleans up after itself:'), snippet('sluice demo')));
}
