// The deployed topologies, and the start of a new one.
import { get } from '../../lib/api.js';
import { formDialog } from '../../lib/dialog.js';
import { h, render } from '../../lib/dom.js';
import { searchBox, selectField, textField } from '../../lib/form.js';
import { ago, clip, dateTime, plural } from '../../lib/format.js';
import { poll } from '../../lib/poll.js';
import { href, navigate } from '../../lib/router.js';
import { needsAdmin } from '../../lib/session.js';
import { table } from '../../lib/table.js';
import { badge, button, emptyState, errorState, loading, notice, pageHeader } from '../../lib/ui.js';
import { drafts } from './drafts.js';
import { nodesOf, ownerOf } from './source.js';

const pageSize = 100;

/** @param {import('../../lib/router.js').Page} page */
export function mountList(page) {
  /** @type {API.TopologyList | undefined} */
  let list;
  /** @type {unknown} */
  let error;

  function draw() {
    const all = list?.topologies ?? [], q = page.query.get('q') ?? '', offset = Number(page.query.get('offset')) || 0;
    const rows = all.filter((t) => [t.name, ...t.agents ?? [], ...t.topics ?? []].some((name) => name.toLowerCase().includes(q.toLowerCase())));
    const editing = drafts.names();
    render(page.root,
      pageHeader('Deploy', {
        summary: list && plural(all.length, 'topology', 'topologies'),
        actions: [
          searchBox('Filter topologies', q, (text) => page.setQuery({ q: text, offset: '' })),
          button('New topology', () => startNew(all), { kind: 'primary', disabled: needsAdmin() }),
        ],
      }),
      errorState(error, poller.refresh),
      list?.unreachable && notice('warn', `No answer from ${list.unreachable.join(', ')}. Topologies from files on those nodes are missing here.`),
      editing.length > 0 && notice('info', 'Drafts in this tab: ', editing.map((name, i) => [i > 0 && ', ', h('a', { href: href(['deploy', name, 'edit']) }, name)])),
      !list ? !error && loading() : table({
        label: 'Topologies', rows: rows.slice(offset, offset + pageSize), key: (t) => `${ownerOf(t)}/${t.name}`,
        rowClass: (t) => (t.down || t.notRunning ? 'bad' : t.reloadError && 'warn'),
        paging: rows.length > pageSize || offset ? { offset, limit: pageSize, total: rows.length, onPage: (to) => page.setQuery({ offset: to || '' }) } : undefined,
        empty: all.length ? 'No topology matches.' : emptyState('Nothing is deployed',
          'A topology is a flume.conf or a YAML file with agents and topics. Start from an example with New topology, or run sluice deploy FILE.'),
        columns: [
          { label: 'Name', cell: (t) => h('a', { href: href(['deploy', t.name], { node: ownerOf(t) }) }, t.name) },
          { label: 'State', cell: stateOf },
          { label: 'Version', class: 'nowrap', cell: (t) => t.version ?? h('span', { class: 'muted' }, { files: 'from files', remote: 'remote' }[t.origin ?? ''] ?? '–') },
          { label: 'Agents', wide: true, cell: (t) => names(t.agents) },
          { label: 'Topics', wide: true, cell: (t) => names(t.topics) },
          { label: 'Runs on', cell: (t) => names(nodesOf(t)) },
          { label: 'Deployed', wide: true, class: 'nowrap', cell: (t) => h('span', { title: dateTime(t.since) }, ago(t.since)) },
        ],
      }));
  }

  const poller = poll(async (signal) => {
    [list, error] = [await get('/api/v1/topology/list', {}, { signal }), undefined];
    draw();
  }, { signal: page.signal, every: 3000, onError: (e) => { error = e; draw(); } });
  page.onQuery(draw);
  draw();
}

/** @param {string[] | null | undefined} list */
const names = (list) => clip(list?.join(', ') || '–', 80);

/** @param {API.NodeTopology} t */
export function stateOf(t) {
  if (t.down) return badge('not running', 'bad', t.reloadError);
  if (t.notRunning) return badge('failing', 'bad', t.notRunning.join('\n'));
  return t.reloadError ? badge('change rejected', 'warn', t.reloadError) : badge('deployed', 'ok');
}

/** @param {API.NodeTopology[]} deployed */
async function startNew(deployed) {
  const examples = (await get('/api/v1/topology/examples')) ?? [];
  const choices = [{ name: 'empty.yaml', text: 'version: 1\n' }, { name: 'empty.conf', text: '' }, ...examples];
  let name = '';
  const created = await formDialog({
    title: 'New topology', submit: 'Open the editor',
    fields: [
      textField('Name', { name: 'name', required: true, maxlength: 100 }),
      selectField('Start from', choices.map((f) => f.name), { name: 'example', value: 'netcat.conf' },
        'A .conf file is in Flume’s format. Nothing runs until you apply it.'),
    ],
    onSubmit(values) {
      name = values.name.trim();
      if (!/^\w[\w.-]*$/.test(name)) throw new Error('A name has letters, digits, _, . and -.');
      if (deployed.some((t) => t.name === name)) throw new Error(`${name} is deployed. Choose another name, or edit that topology.`);
      if (drafts.get(name)) throw new Error(`There is a draft of ${name}. Choose another name, or open that draft.`);
      const from = choices.find((f) => f.name === values.example) ?? choices[0];
      drafts.set({ revision: 'none', definition: { name, files: [{ name: name + from.name.slice(from.name.lastIndexOf('.')), text: from.text }] } });
    },
  });
  if (created) navigate(['deploy', name, 'edit']);
}
