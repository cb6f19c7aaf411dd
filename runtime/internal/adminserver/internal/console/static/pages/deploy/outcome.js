// What the node says about a definition: its errors and warnings, and the plan.
import { ApiError } from '../../lib/api.js';
import { h } from '../../lib/dom.js';
import { clip, count, plural } from '../../lib/format.js';
import { table } from '../../lib/table.js';
import { badge, notice } from '../../lib/ui.js';
import { linesOf } from './diff.js';
import { baseName } from './source.js';

/** @typedef {import('../../lib/ui.js').Tone} Tone */

const shownMax = 200;
const severities = ['error', 'warning', 'note'];
/** @type {Record<string, Tone>} */
const tones = { error: 'bad', warning: 'warn', start: 'ok', restart: 'warn', adjust: 'info', stop: 'bad' };

/** @param {API.Fault[]} faults */
export function worstFirst(faults) {
  return faults.toSorted((a, b) => severities.indexOf(a.severity) - severities.indexOf(b.severity));
}

/** The faults of a refusal. What the cluster refuses, such as fewer partitions, has its place only in the text. @param {unknown} error @param {API.File[]} files */
export function faultsOf(error, files) {
  if (!(error instanceof ApiError)) return [];
  const placed = files.flatMap(({ name }) => {
    const [, line, column, message] = /^(\d+)(?::(\d+))?: (.*)/s.exec(error.message.split(`${name}:`)[1] ?? '') ?? [];
    return line ? [{ code: '', severity: 'error', file: name, line: Number(line), column: Number(column ?? 1), message }] : [];
  });
  return worstFirst([...placed, ...error.faults]);
}

/**
 * Finds lines that were pasted from the masked view, and would replace a secret with ***.
 * @param {API.File[]} files @param {import('./source.js').ShownFile[]} deployed @returns {API.Fault[]}
 */
export function pastedMasks(files, deployed) {
  const real = new Set(deployed.flatMap((f) => linesOf(f.text).map((line) => line.trim())));
  const masks = new Set(deployed.flatMap((f) => linesOf(f.masked).map((line) => line.trim())).filter((line) => line.includes('***') && !real.has(line)));
  return files.flatMap((f) => linesOf(f.text).flatMap((line, i) => (!masks.has(line.trim()) ? [] : [{
    code: '', severity: 'error', file: f.name, line: i + 1, message: 'this line has *** in the place of a secret', hint: 'write the secret, or a reference such as ${file:PATH}',
  }])));
}

/** @param {API.Fault[]} faults @param {(place: API.Fault | API.Related) => void} goTo */
export function faultList(faults, goTo) {
  /** @param {API.Fault | API.Related} at */
  const link = (at) => at.file && h('button', { type: 'button', class: 'deploy-place', onclick: () => goTo(at) }, baseName(at.file), at.line ? `:${at.line}` : '');
  return h('ul', { class: 'deploy-faults', 'aria-label': 'Errors and warnings' },
    faults.slice(0, shownMax).map((f) => h('li', null,
      h('div', { class: 'row' }, badge(f.severity, tones[f.severity]), link(f), h('span', { class: 'muted' }, f.code)),
      h('p', null, f.message),
      f.hint && h('p', { class: 'muted' }, f.hint),
      f.related?.map((r) => h('p', { class: 'muted' }, link(r), ` ${r.text}`)))),
    faults.length > shownMax && h('li', { class: 'muted' }, `and ${count(faults.length - shownMax)} more`));
}

/** How long an apply or a rollback waits for the new components. */
export const rolloutWait = '30s';

/** @param {API.Change} c */
const partOf = (c) => (c.agent ? `agent/${c.agent}/${c.category}/${c.name}` : `${c.category}/${c.name}`);

/** @param {string} text @param {boolean | undefined} isDefault */
const value = (text, isDefault) => (!isDefault ? text || '""' : text ? `${text} (default)` : '(not set)');

/** @param {API.Plan} whole */
export function planView({ changes: plan, edits }) {
  /** @param {API.Change} c */
  const values = (c) => edits?.filter((e) => e.part === partOf(c))
    .map((e) => h('div', null, h('code', null, `${e.property}: ${value(e.old, e.oldIsDefault)} → ${value(e.new, e.newIsDefault)}`)));
  const changes = (plan ?? []).filter((c) => c.action !== 'keep');
  const counts = ['start', 'restart', 'adjust', 'stop', 'keep'].flatMap((action) => {
    const n = plan?.filter((c) => c.action === action).length;
    return n ? [`${count(n)} to ${action}`] : [];
  });
  return [
    h('p', { role: 'status' }, changes.length ? `${counts.join(', ')}.` : 'No component changes.'),
    changes.filter((c) => c.warning).map((c) => notice('warn', `${partOf(c)}: ${c.warning}`)),
    changes.length > 0 && table({
      label: 'Planned changes', rows: changes,
      columns: [
        { label: 'Action', class: 'nowrap', cell: (c) => badge(c.action, tones[c.action]) },
        { label: 'Component', class: 'break', cell: (c) => [c.agent, c.category, c.name].filter(Boolean).join('/') },
        { label: 'Why', class: 'break', cell: (c) => [c.why, values(c)] },
      ],
    }),
  ];
}

/** @param {API.HostPlan} plan */
export function hostPlanView({ start, change, stop, unchanged, problems }) {
  const lines = Object.entries({ Starts: start, Changes: change, Stops: stop }).flatMap(([verb, names]) =>
    (names?.length ? `${verb} on ${plural(names.length, 'host')}: ${clip(names.join(', '), 300)}` : []));
  if (unchanged) lines.push(`Unchanged on ${plural(unchanged, 'host')}.`);
  return [
    (lines.length ? lines : ['No host matches yet.']).map((line) => h('p', { class: 'break' }, line)),
    problems?.map(hostProblem),
  ];
}

/** @param {API.PlanProblem} problem */
function hostProblem({ host, hosts, reason, error }) {
  const where = hosts > 1 ? `${host} and ${count(hosts - 1)} more` : host;
  return notice(error ? 'bad' : 'warn', h('p', { class: 'break' }, `${error ? 'Would be refused on' : 'Warning for'} ${where}: ${reason}`));
}
