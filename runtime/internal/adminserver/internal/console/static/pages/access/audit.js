// The audit log. It does not poll: the log records every request that needs an admin, and so each read of itself.
import { aborted, get } from '../../lib/api.js';
import { h, render, valueOf } from '../../lib/dom.js';
import { checkbox, searchBox } from '../../lib/form.js';
import { clip, count, dateTime, plural } from '../../lib/format.js';
import { needsAdmin, session } from '../../lib/session.js';
import { table } from '../../lib/table.js';
import { badge, button, emptyState, errorState, loading, messageOf, notice, snippet } from '../../lib/ui.js';

const types = [['', 'All events'], ['change', 'Changes'], ['intent', 'Intents'], ['login', 'Logins'], ['denial', 'Denials'], ['failed', 'All that failed'], ['gap', 'Gaps']];

/** @param {import('../../lib/router.js').Page} page @param {HTMLElement} root */
export function mountAudit(page, root) {
  if (needsAdmin()) return render(root, emptyState('The audit log is for admins', needsAdmin()));
  /** @type {API.AuditPage | undefined} */
  let log;
  /** @type {unknown} */
  let error;
  let nodes = [session.node];
  /** @type {{node: string, state: () => HTMLElement} | undefined} */
  let chain;
  let request = new AbortController();
  const param = (/** @type {string} */ key) => page.query.get(key) ?? '';
  const filter = (/** @type {import('../../lib/api.js').Query} */ changes) => page.setQuery({ ...changes, cursor: '' });

  async function load() {
    request.abort();
    request = new AbortController();
    const query = Object.fromEntries(['node', 'q', 'type', 'reads', 'cursor'].map((key) => [key, param(key)]));
    try {
      /** @type {API.AuditPage} */
      const answer = await get('/api/v1/audit', query, { signal: AbortSignal.any([page.signal, request.signal]) });
      [log, error, nodes] = [answer, undefined, answer.nodes ?? nodes];
      if (answer.output === 'file' && chain?.node !== answer.node) void verify(answer.node);
    } catch (e) {
      if (aborted(e)) return;
      [log, error] = [undefined, e];
    }
    draw();
  }

  /** @param {string} node */
  async function verify(node) {
    const mine = { node, state: () => notice('neutral', 'Checking the hash chain…') };
    chain = mine;
    try {
      const answer = await get('/api/v1/audit/verify', { node: param('node') }, { signal: page.signal, timeout: 120_000 });
      mine.state = () => chainState(answer);
    } catch (e) {
      mine.state = () => notice('warn', `The hash chain was not checked. ${messageOf(e)}`);
    }
    draw();
  }

  /** @param {string} label @param {string} key @param {string} value @param {string[][]} choices */
  const select = (label, key, value, choices) => h('select', { key, 'aria-label': label, value, onchange: (event) => filter({ [key]: valueOf(event) }) },
    choices.map(([id, text]) => h('option', { key: id, value: id }, text)));

  function draw() {
    const node = param('node') || session.node;
    render(root,
      h('div', { class: 'toolbar' },
        searchBox('Filter by any text', param('q'), (q) => filter({ q })),
        select('Node', 'node', node, [...new Set([...nodes, node])].map((n) => [n, `Node ${n}`])),
        select('Event type', 'type', param('type'), types),
        checkbox('Show reads of this log', { checked: Boolean(param('reads')), onchange: () => filter({ reads: !param('reads') }) }),
        h('span', { class: 'grow' }),
        button('Refresh', () => { chain = undefined; filter({}); })),
      errorState(error),
      log ? body(log) : !error && loading());
  }

  /** @param {API.AuditPage} log */
  function body({ output, node, lines, next }) {
    if (output === 'off') return emptyState(`Node ${node} keeps no audit log`, 'A node keeps one when it has users, or when it is started with a file for it:', snippet('sluice serve --audit-log audit.log'));
    if (output === 'stderr') return emptyState(`Node ${node} writes its audit log to standard error`, 'Read it where the node’s messages go. To read it here, name a file in --audit-log.');
    return [
      h('div', { role: 'status' }, chain?.state()),
      lineTable(lines, next ? 'No match in this part of the log. Older lines have not been searched yet.' : 'No line matches.'),
      (next || param('cursor')) && h('div', { class: 'dialog-actions' },
        button('Newest', () => filter({}), { small: true, disabled: !param('cursor') }),
        button('Older', () => page.setQuery({ cursor: next }, { push: true }), { small: true, disabled: !next })),
      nodes.length > 1 && h('p', { class: 'muted' }, 'Each node logs only the requests that it serves.'),
    ];
  }

  page.onQuery(load);
  draw();
  void load();
}

/** @param {API.AuditChain} chain */
function chainState({ intact, problem, firstSeq, lastSeq, hash, gaps }) {
  if (!intact) return notice('bad', h('strong', null, 'The hash chain is broken. '), problem);
  return notice(gaps ? 'warn' : 'ok', h('strong', null, 'The hash chain is intact'), ` from line ${count(firstSeq)} to ${count(lastSeq)}. `,
    gaps > 0 && `It notes ${plural(gaps, 'gap')} where events were lost. `, h('span', { class: 'wide' }, 'Last hash: ', h('code', null, hash)));
}

/** @param {API.AuditLine} line */
function eventBadge({ type, ok, intact }) {
  if (!intact) return badge(type === 'damaged' ? type : 'modified', 'bad', 'The line does not match its hash');
  if (type === 'denial' || type === 'gap') return badge(type, 'warn');
  return ok ? badge(type, type === 'change' ? 'info' : 'neutral') : badge(`failed ${type}`, 'warn');
}

/** @param {string} text */
function detail(text) {
  return text.length <= 240 ? h('div', { class: 'muted' }, text) : h('details', { class: 'muted' }, h('summary', null, clip(text, 160)), text);
}

/** @param {API.AuditLine[] | null} rows @param {string} empty */
function lineTable(rows, empty) {
  return table({
    label: 'Audit log', rows, empty, rowClass: (l) => !l.intact && 'bad',
    columns: [
      { label: 'Line', numeric: true, wide: true, cell: (l) => h('span', { class: 'muted' }, l.seq || '') },
      { label: 'Time', class: 'access-time', cell: (l) => [dateTime(l.time), h('div', { class: 'access-narrow' }, eventBadge(l))] },
      { label: 'Event', wide: true, class: 'nowrap', cell: eventBadge },
      { label: 'Who', wide: true, class: 'access-who', cell: (l) => [l.principal, h('div', { class: 'muted' }, [l.host, l.listener, l.mechanism].filter(Boolean).join(' · ') || (l.type === 'change' && 'the node'))] },
      {
        label: 'What', class: 'break',
        cell: (l) => [h('div', { class: 'access-narrow' }, h('strong', null, l.principal)), [l.request, l.operation, l.resource, l.count && `× ${count(l.count)}`].filter(Boolean).join(' · '), l.detail && detail(l.detail)],
      },
    ],
  });
}
