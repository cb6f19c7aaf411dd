// The banner that lists the faults of `sluice chaos`, above every page.
import { get, post } from './lib/api.js';
import { h, render } from './lib/dom.js';
import { duration, plural } from './lib/format.js';
import { poll } from './lib/poll.js';
import { needsChaos, session } from './lib/session.js';
import { button, toast } from './lib/ui.js';

/** How many faults are listed until the user asks for all. */
const shownMax = 3;

/** `ends` is on the clock of performance.now(), so the countdown goes on while the node does not answer. */
let faults = /** @type {{id: string, kind: string, what: string, nodes: string[], ends: number}[]} */ ([]);
let expanded = false;
let watching = { user: '', ended: new AbortController(), refresh() {} };

/** Whether a failure of the overview only repeats the banner. @param {{reason?: string}} failure */
export const inBanner = (failure) => failure.reason?.startsWith('injected fault: ');

/** Keeps the banner current for the user of the session. Call it whenever that may have changed. */
export function watchFaults() {
  const user = `${session.role} ${session.principal}`;
  if (user === watching.user) return;
  watching.ended.abort();
  watching = { user, ended: new AbortController(), refresh() {} };
  faults = [];
  draw();
  if (session.role === 'open') return;
  const { signal } = watching.ended;
  // Without --allow-chaos only other nodes can have faults, which is rare.
  watching.refresh = poll(load, { signal, every: session.allowChaos ? 2000 : 30_000 }).refresh;
  const countdown = setInterval(() => faults.length && draw(), 1000);
  signal.addEventListener('abort', () => clearInterval(countdown));
}

/** @param {AbortSignal} signal */
async function load(signal) {
  const status = await get('/api/v1/chaos', {}, { signal });
  faults = (status.faults ?? []).map(({ id, fault, summary, nodes, secondsLeft }) => {
    const named = fault.nodes?.length || fault.groups?.length; // then the summary has them
    return { id, kind: fault.kind, what: summary.slice(fault.kind.length), nodes: named ? [] : nodes ?? [], ends: performance.now() + secondsLeft * 1000 };
  });
  draw();
}

/** @param {string} id empty for all */
async function heal(id) {
  try {
    const { healed, remaining, unreachable } = await post('/api/v1/chaos/heal', { id });
    const silent = [...new Set([...(remaining ?? []).flatMap((a) => a.nodes ?? []), ...(unreachable ?? [])])];
    if (silent.length) toast(`No answer from ${silent.join(', ')}. Faults there end when their time is up.`, 'warn');
    else toast(`Healed ${plural(healed?.length ?? 0, 'fault')}.`);
    document.getElementById('main')?.focus({ preventScroll: true }); // the button goes away
  } finally {
    watching.refresh();
  }
}

function draw() {
  const banner = /** @type {HTMLElement} */ (document.getElementById('faults'));
  const now = performance.now();
  faults = faults.filter((f) => f.ends > now);
  banner.hidden = !faults.length;
  if (banner.hidden) return render(banner);
  const disabled = needsChaos();
  render(banner,
    h('strong', { class: 'faults-title', role: 'status' }, plural(faults.length, 'injected fault')),
    h('ul', null, faults.slice(0, expanded ? undefined : shownMax).map((f) => h('li', { key: f.id },
      h('span', { class: 'faults-what break' }, h('b', null, f.kind), f.what, f.nodes.length > 0 && ` on ${f.nodes.join(',')}`),
      h('span', { class: 'faults-left nowrap' }, `${duration(Math.ceil((f.ends - now) / 1000))} left`),
      button('Heal', () => heal(f.id), { small: true, disabled, label: `Heal ${f.kind}${f.what}` })))),
    faults.length > 1 && h('div', { class: 'faults-all' },
      faults.length > shownMax && button(expanded ? 'Show fewer' : `Show ${faults.length - shownMax} more`, () => { expanded = !expanded; draw(); }, { small: true }),
      button('Heal all', () => heal(''), { small: true, disabled })));
}
