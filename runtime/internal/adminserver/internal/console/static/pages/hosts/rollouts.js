// The progress of the newest rollout of each topology.
import { h } from '../../lib/dom.js';
import { ago, clip, count, plural } from '../../lib/format.js';
import { href } from '../../lib/router.js';
import { badge, meter, panel } from '../../lib/ui.js';

/** @type {Record<string, import('../../lib/ui.js').Tone>} */
const tones = { running: 'info', done: 'ok', 'rolling-back': 'bad', 'rolled-back': 'bad' };

/** Those that have succeeded are folded away, except the newest of all. @param {API.FleetRollout[]} rollouts */
export function rolloutPanel(rollouts) {
  const all = rollouts.toSorted((a, b) => Date.parse(b.started) - Date.parse(a.started));
  const older = all.filter((r, i) => i > 0 && r.state === 'done' && !r.reason && !r.filtered && !r.skippedHosts);
  /** @param {API.FleetRollout[]} some */
  const list = (some) => h('ul', { class: 'hosts-rollouts' }, some.map(rollout));
  return all.length > 0 && panel('Rollouts', null, list(all.filter((r) => !older.includes(r))),
    older.length > 0 && h('details', null, h('summary', { class: 'muted' }, plural(older.length, 'completed rollout')), list(older)));
}

/** @param {API.FleetRollout} r */
function rollout(r) {
  const tone = r.state === 'done' && r.reason ? 'warn' : tones[r.state], failed = tone === 'bad';
  const progress = failed ? `stopped at ${count(r.admitted)} of ${plural(r.hosts, 'host')}` : `${count(r.updated)} of ${plural(r.hosts, 'host')} updated`;
  return h('li', { key: r.topology, 'aria-label': `Rollout of ${r.topology}` },
    h('span', { class: 'break' }, h('a', { href: href(['deploy', r.topology], { version: r.version, base: r.previous || '' }) }, r.topology), ` ${r.previous ? `v${r.previous} → ` : ''}v${r.version}`),
    h('span', null, badge(r.state.replace('-', ' '), tone)),
    h('span', { class: 'row' }, meter(r.hosts ? (failed ? r.admitted : r.updated) / r.hosts : 1, 'Progress', tone),
      failed ? progress : h('a', { href: href('hosts', { q: `${r.topology}=v${r.version}` }) }, progress), r.offline > 0 && badge(`${count(r.offline)} offline`, 'warn')),
    h('span', { class: 'hosts-list' }, h('span', { class: 'muted' }, 'stages'), (r.stages ?? []).map((stage, i) =>
      (i < r.stage || r.state === 'done' ? badge(`✓ ${stage}`, 'ok') : badge(stage, i === r.stage ? tone : 'neutral')))),
    h('span', { class: 'muted break' }, `${r.author}, ${ago(r.started)}`),
    r.reason && h('p', { class: ['break', failed ? 'text-bad' : 'muted'] }, clip(r.reason, 600)),
    !!r.filtered && h('p', { class: 'text-warn' }, `The version that was rolled back filtered out at least ${plural(r.filtered, 'event')}. To read them again, see sluice source rewind.`),
    skipped(r));
}

/** @param {API.FleetRollout} r */
function skipped({ skippedHosts = 0, skipped: named }) {
  const more = skippedHosts - (named?.length ?? 0);
  return skippedHosts > 0 && h('details', null,
    h('summary', { class: 'text-warn' }, `Skipped ${plural(skippedHosts, 'host')}`),
    (named ?? []).map(({ name, reason }) => h('p', { class: 'break' }, h('a', { href: href(['hosts', name]) }, name), `: ${clip(reason, 300)}`)),
    more > 0 && h('p', { class: 'muted' }, `and ${count(more)} more`));
}
