// The subjects of the schema registry, and one subject's versions.
import { get } from '../../lib/api.js';
import { h, render, valueOf } from '../../lib/dom.js';
import { searchBox, selectField } from '../../lib/form.js';
import { plural } from '../../lib/format.js';
import { watch } from '../../lib/poll.js';
import { href } from '../../lib/router.js';
import { table } from '../../lib/table.js';
import { copyButton, emptyState, errorState, facts, loading, pageHeader, panel } from '../../lib/ui.js';
import { diffView, fileView } from '../deploy/diff.js';

/** @typedef {import('../../lib/router.js').Page} Page */

const limit = 50, every = 10_000;

/** @param {Page} page */
export function mount(page) {
  const draw = page.path.length ? subjectPage(page, page.path[0]) : listPage(page);
  draw();
}

/** @param {Page} page */
function listPage(page) {
  /** @param {API.SchemaSubjects} list */
  function subjects(list) {
    if (!list.hasRegistry) return emptyState('There is no schema registry', 'Start the nodes with --registry 127.0.0.1:8081, or name yours with --schema-registry URL.');
    const q = (page.query.get('q') ?? '').toLowerCase(), offset = Number(page.query.get('offset')) || 0;
    const found = (list.subjects ?? []).filter((name) => name.toLowerCase().includes(q));
    return table({
      label: 'Subjects', rows: found.slice(offset, offset + limit), key: (name) => name,
      paging: { offset, limit, total: found.length, onPage: (to) => page.setQuery({ offset: to }) },
      empty: q ? emptyState('No subject matches') : emptyState('No subjects that you may read', 'A serializer registers its own. Or run sluice schema register SUBJECT FILE.'),
      columns: [{ label: 'Subject', class: 'break', cell: (name) => h('a', { href: href(['schemas', name]) }, name) }],
    });
  }
  const draw = () => render(page.root,
    pageHeader('Schemas', {
      summary: poller.data?.hasRegistry && plural(poller.data.subjects?.length ?? 0, 'subject'),
      actions: searchBox('Filter subjects', page.query.get('q'), (q) => page.setQuery({ q, offset: '' })),
    }),
    errorState(poller.error, poller.refresh), poller.data ? subjects(poller.data) : !poller.error && loading());
  const poller = watch((signal) => get('/api/v1/schemas', {}, { signal }), { signal: page.signal, every, draw });
  page.onQuery(draw);
  return draw;
}

/** References are part of what changes. @param {API.SchemaVersion} v */
function asFile(v) {
  const text = (v.references ?? []).map((r) => `reference ${r.name} = ${r.subject}@${r.version}\n`).join('') + v.text;
  return { name: `Version ${v.version}`, text, masked: text };
}

/** @param {Page} page @param {string} subject */
function subjectPage(page, subject) {
  /** @param {AbortSignal} signal */
  async function load(signal) {
    const shown = await get('/api/v1/schema', { subject, version: page.query.get('version') }, { signal });
    const version = page.query.get('against') ?? shown.versions?.filter((n) => n < shown.version).pop();
    return { shown, base: version ? await get('/api/v1/schema', { subject, version }, { signal }) : undefined };
  }
  /** @param {string} label @param {string} name of the parameter @param {API.SchemaVersion} v */
  const choice = (label, name, v) => selectField(label, (v.versions ?? []).map(String), {
    value: String(v.version), onchange: (/** @type {Event} */ event) => page.setQuery({ against: '', [name]: valueOf(event) }),
  });
  /** @param {Awaited<ReturnType<typeof load>>} versions */
  const details = ({ shown, base }) => [
    h('div', { class: 'toolbar' }, choice('Version', 'version', shown), base && choice('Compare with', 'against', base)),
    facts([
      ['Schema id', String(shown.id)], ['Format', shown.format], ['Compatibility', shown.compatibility],
      ['References', shown.references?.map((r) => [h('a', { href: href(['schemas', r.subject], { version: r.version }) }, r.name), ' ']) ?? 'None'],
    ]),
    base && panel(`Changes from version ${base.version}`, { key: 'diff' }, diffView([asFile(base)], [asFile(shown)], false)),
    panel('Schema', { key: 'text', actions: copyButton(shown.text) }, fileView(asFile({ ...shown, references: [] }), false)),
  ];
  const draw = () => render(page.root,
    pageHeader(subject, { crumbs: [{ label: 'Schemas', href: href('schemas') }] }),
    errorState(poller.error, poller.refresh), poller.data ? details(poller.data) : !poller.error && loading());
  const poller = watch(load, { signal: page.signal, every, draw });
  page.setTitle(subject);
  page.onQuery(poller.refresh);
  return draw;
}
