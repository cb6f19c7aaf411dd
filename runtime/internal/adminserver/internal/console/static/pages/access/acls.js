import { get, post } from '../../lib/api.js';
import { confirmDialog } from '../../lib/dialog.js';
import { h, render, valueOf } from '../../lib/dom.js';
import { searchBox } from '../../lib/form.js';
import { watch } from '../../lib/poll.js';
import { needsAdmin } from '../../lib/session.js';
import { table } from '../../lib/table.js';
import { badge, button, emptyState, errorState, loading, snippet, toast } from '../../lib/ui.js';
import { openAdd, openCheck } from './acl-dialogs.js';
import { resource, sentence, word } from './acl-text.js';

const limit = 50;

/** @param {import('../../lib/router.js').Page} page @param {HTMLElement} root */
export function mountACLs(page, root) {
  const query = () => ({ q: page.query.get('q'), type: page.query.get('type') ?? '', sort: page.query.get('sort') ?? 'resource', offset: Number(page.query.get('offset')) || 0, limit });

  /** @param {API.ACL} acl */
  async function remove(acl) {
    const removed = await confirmDialog({
      title: 'Remove ACL', confirm: 'Remove', action: () => post('/api/v1/acl/delete', acl),
      message: [h('strong', { class: 'break' }, sentence(acl)), h('p', null, 'Removing it takes effect at once, also for clients that are connected.')],
    });
    if (removed) toast('ACL removed', 'ok');
    poller.refresh();
  }

  /** @param {API.ACLList} list */
  function body({ items, total, resourceTypes }) {
    const { q, type, sort, offset } = query(), types = resourceTypes ?? [];
    return [
      h('div', { class: 'toolbar' },
        searchBox('Filter ACLs', q, (text) => page.setQuery({ q: text, offset: '' })),
        h('select', { 'aria-label': 'Filter by resource type', value: type, onchange: (event) => page.setQuery({ type: valueOf(event), offset: '' }) },
          h('option', { value: '' }, 'All types'), types.map((t) => h('option', { value: t.type }, word(t.type)))),
        h('span', { class: 'grow' }),
        button('Check access', () => openCheck(types)),
        button('Add ACL', () => openAdd(types).then(poller.refresh), { kind: 'primary', disabled: needsAdmin() })),
      table({
        label: 'ACLs', rows: items, key: (a) => JSON.stringify(a), sort, onSort: (to) => page.setQuery({ sort: to, offset: '' }),
        paging: { offset, limit, total, onPage: (to) => page.setQuery({ offset: to || '' }) },
        empty: q || type ? 'No ACL matches.' : emptyState('No ACLs', 'Only super users may do anything, unless allow.everyone.if.no.acl.found is set.'),
        columns: [
          { label: 'Principal', sort: 'principal', cell: (a) => a.principal },
          { label: 'Operation', cell: (a) => h('span', { class: 'row' }, badge(word(a.permission), a.permission === 'DENY' ? 'bad' : 'ok'), word(a.operation)) },
          { label: 'Resource', sort: 'resource', class: 'break', cell: resource },
          { label: 'From host', wide: true, cell: (a) => (a.host === '*' ? h('span', { class: 'muted' }, 'any') : a.host) },
          { label: 'Actions', hideLabel: true, class: 'access-actions', cell: (a) => button('Remove', () => remove(a), { small: true, kind: 'danger', label: `Remove: ${sentence(a)}`, disabled: needsAdmin() }) },
        ],
      }),
    ];
  }

  function draw() {
    const { data: list, error } = poller;
    render(root, errorState(error, poller.refresh), !list ? !error && loading() : list.authorizer ? body(list)
      : emptyState('This node checks no ACLs', 'Every client that can connect may read, write and delete every topic. To restrict that, start all nodes with an authorizer and a super user:',
        snippet('sluice serve --acls --super-users User:admin')));
  }

  const poller = watch((signal) => get('/api/v1/acls', query(), { signal }), { signal: page.signal, every: 5000, draw });
  page.onQuery(poller.refresh);
  draw();
}
