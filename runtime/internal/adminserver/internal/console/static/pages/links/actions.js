// The operations that a link's page offers.
import { aborted, post } from '../../lib/api.js';
import { confirmDialog, openDialog } from '../../lib/dialog.js';
import { h, render } from '../../lib/dom.js';
import { plural } from '../../lib/format.js';
import { pause } from '../../lib/poll.js';
import { navigate } from '../../lib/router.js';
import { needsAdmin } from '../../lib/session.js';
import { button, errorState, loading, notice } from '../../lib/ui.js';

/** @typedef {'verify' | 'pause' | 'resume' | 'promote' | 'failover' | 'delete'} Verb */

/** @param {import('../../lib/ui.js').Tone} tone @param {string[] | undefined} lines */
const list = (tone, lines) => (lines?.length ? notice(tone, h('ul', { class: 'break' }, lines.map((line) => h('li', null, line)))) : null);

/** @param {{problems?: string[], notes?: string[]}} from */
export const findings = (from) => [list('bad', from.problems), list('info', from.notes)];

/** Runs an operation to its end. @param {Verb} verb @param {string} name @param {AbortSignal} [signal] @param {(step?: string) => void} [onProgress] */
async function operate(verb, name, signal, onProgress) {
  let result = await post(`/api/v1/link/${verb}`, { name }, { signal });
  while (result.job) {
    onProgress?.(result.progress);
    result = await post(`/api/v1/link/${verb}`, { name, job: result.job }, { signal });
  }
  return result;
}

/** Shows an operation in a dialog, and asks again while it waits. Closing the dialog ends that. @param {string} title @param {Verb} verb @param {string} name */
async function show(title, verb, name) {
  const { body, signal } = openDialog(title, { wide: true }, loading('Working…'));
  const attempt = () => operate(verb, name, signal, (step) => render(body, loading(step)));
  try {
    let result = await attempt();
    while (result.waiting?.length) {
      render(body, loading('Waiting. Close this dialog to give up.'), list('warn', result.waiting));
      await pause(signal, 500);
      result = await attempt();
    }
    const behind = verb === 'failover' ? result.partitions?.filter((p) => p.lag !== 0) : [];
    render(body, h('div', { class: 'stack' }, h('p', null, result.summary), findings(result),
      list('warn', behind?.map((p) => `${p.topic}-${p.partition} lacks ${p.lag < 0 ? 'an unknown number of offsets' : `at least ${plural(p.lag, 'offset')}`}`))));
  } catch (error) {
    if (!aborted(error)) render(body, errorState(error));
  }
}

/** @param {API.LinkStatus} link @param {() => void} changed */
export function actions({ name, state, from }, changed) {
  const disabled = needsAdmin();
  /** @param {string} label @param {Verb} verb @param {string} message */
  const cutOver = (label, verb, message) => button(label, async () => {
    const title = `${label} ${name}`;
    if (await confirmDialog({ title, confirm: label, typed: name, message })) await show(title, verb, name);
    changed();
  }, { disabled, kind: verb === 'failover' ? 'danger' : 'primary' });
  const remove = () => confirmDialog({
    title: `Delete ${name}`, confirm: 'Delete', message: 'The topics stay. A rollback to the source is no longer possible.',
    action: () => operate('delete', name).then(() => navigate(['links'])),
  });
  return from ? [
    button('Verify', () => show(`Verify ${name}`, 'verify', name), { disabled }),
    state === 'mirroring' && button('Pause', () => operate('pause', name).then(changed), { disabled }),
    state === 'paused' && button('Resume', () => operate('resume', name).then(changed), { disabled }),
    state === 'rehearsing' && cutOver('End rehearsal', 'resume', 'All that was written or changed here since the rehearsal began is discarded, and the copy goes on.'),
    state === 'mirroring' && cutOver('Promote', 'promote', 'This waits until the clients of the source have stopped and everything is copied. Then the topics become writable, and the copy ends.'),
    ['mirroring', 'paused', 'rehearsing'].includes(state) && cutOver('Fail over', 'failover', 'The topics become writable at once. Records that are not copied yet stay behind, and open transactions are aborted. A standby refuses while its primary runs.'),
    state === 'promoted' && button('Delete', remove, { disabled, kind: 'danger' }),
  ] : null;
}
