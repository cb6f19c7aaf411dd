// The changes that the Nodes page offers.
import { post } from '../../lib/api.js';
import { confirmDialog, formDialog } from '../../lib/dialog.js';
import { h } from '../../lib/dom.js';
import { bytes, count, plural } from '../../lib/format.js';
import { needsAdmin } from '../../lib/session.js';
import { table } from '../../lib/table.js';
import { button, toast } from '../../lib/ui.js';

const previewMax = 100;

/** Shows what would move, and then moves it. @param {API.NodeState[]} nodes @param {() => void} changed */
export function balanceButton(nodes, changed) {
  /** @param {number[] | null | undefined} ids */
  const names = (ids) => (ids ?? []).map((id) => nodes.find((n) => n.number === id)?.name ?? id).join(', ');
  return button('Balance', async () => {
    const plan = await post('/api/v1/cluster/balance/plan', {});
    const moves = [
      ...(plan.moves ?? []).map((m) => ({ ...m, from: names(m.from), to: names(m.to) })),
      ...(plan.diskMoves ?? []).map((m) => ({ ...m, from: names([m.node]), to: m.dir })),
    ];
    const caveat = plan.obstacle ?? plan.warnings?.[0];
    if (moves.length === 0) return toast(caveat ? `Nothing would move: ${caveat}.` : 'Bytes, traffic and leaders are spread evenly; nothing would move.');
    await formDialog({
      title: 'Balance the cluster', submit: `Move ${plural(moves.length, 'partition')}`,
      fields: [
        h('p', null, `This copies ${bytes(plan.copyBytes)}, a few partitions at a time. The first replica of a partition is its preferred leader.`, moves.length > previewMax && ` These are the first ${previewMax} of ${count(moves.length)}.`),
        table({
          label: 'Planned moves', rows: moves.slice(0, previewMax),
          columns: [{ label: 'Partition', cell: (m) => `${m.topic}-${m.partition}` }, { label: 'From', cell: (m) => m.from }, { label: 'To', cell: (m) => m.to }],
        }),
      ],
      onSubmit: () => post('/api/v1/cluster/balance/start', {}),
    });
    changed();
  }, { disabled: needsAdmin() });
}

/** @param {API.NodeState} node @param {() => void} changed */
export function drainButton({ name, state, leaving }, changed) {
  const options = { small: true, disabled: needsAdmin() };
  if (state === 'draining' || leaving) {
    return button('Resume', () => post('/api/v1/cluster/drain', { node: name, off: true }).then(changed), { ...options, label: `Resume ${name}` });
  }
  return button('Drain', () => confirmDialog({
    title: `Drain ${name}`, confirm: 'Drain',
    message: `${name} transfers the leadership of its partitions and its movable agents to other nodes. It keeps its replicas. Resume undoes this.`,
    action: () => post('/api/v1/cluster/drain', { node: name }).then(changed),
  }), { ...options, label: `Drain ${name}` });
}
