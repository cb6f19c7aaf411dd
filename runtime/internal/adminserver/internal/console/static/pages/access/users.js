import { get, post } from '../../lib/api.js';
import { confirmDialog, formDialog } from '../../lib/dialog.js';
import { h, render } from '../../lib/dom.js';
import { searchBox, selectField, textField } from '../../lib/form.js';
import { watch } from '../../lib/poll.js';
import { href } from '../../lib/router.js';
import { needsAdmin, session } from '../../lib/session.js';
import { table } from '../../lib/table.js';
import { badge, button, emptyState, errorState, loading, notice, toast } from '../../lib/ui.js';

const limit = 50;

/** @param {import('../../lib/router.js').Page} page @param {HTMLElement} root */
export function mountUsers(page, root) {
  const query = () => ({ q: page.query.get('q'), offset: Number(page.query.get('offset')) || 0, limit });
  /** @param {Promise<boolean>} dialog @param {string} message */
  async function after(dialog, message) {
    if (await dialog) toast(message, 'ok');
    poller.refresh();
  }

  function draw() {
    const { data: list, error } = poller;
    const { q, offset } = query();
    render(root,
      h('div', { class: 'toolbar' },
        searchBox('Filter by name', q, (text) => page.setQuery({ q: text, offset: '' })), h('span', { class: 'grow' }),
        button('Create user', () => after(create(), 'User created'), { kind: 'primary', disabled: needsAdmin() })),
      errorState(error, poller.refresh),
      list && !list.loginRequired && notice('info', 'This node asks nobody to log in. Users that you create here take effect once it has a SASL listener, or names them in ',
        h('code', null, '--http-admins'), ' or ', h('code', null, '--http-readers'), '. ', h('code', null, 'sluice security init'), ' writes such settings.'),
      !list ? !error && loading() : table({
        label: 'Users', rows: list.items, key: (u) => u.name,
        paging: { offset, limit, total: list.total, onPage: (to) => page.setQuery({ offset: to || '' }) },
        empty: q ? 'No user matches.' : emptyState('No users', 'A user logs in to Kafka listeners with SCRAM or PLAIN, and to this console if the node gives it a role.'),
        columns: [
          { label: 'User', cell: (u) => h('a', { href: href(['access', 'acls'], { q: `User:${u.name}` }), title: 'Show its ACLs' }, u.name) },
          { label: 'Role', cell: (u) => h('span', { class: 'row' }, u.role ? badge(u.role, u.role === 'admin' ? 'info' : 'neutral') : h('span', { class: 'muted' }, 'none'), u.superUser && badge('super user', 'warn')) },
          { label: 'Mechanisms', wide: true, cell: (u) => u.mechanisms?.join(', ') || h('span', { class: 'muted' }, withoutCredentials(u.name)) },
          {
            label: 'Actions', hideLabel: true, class: 'access-actions',
            cell: (u) => (u.mechanisms?.length ? h('span', { class: 'row' },
              button('Password', () => after(changePassword(u.name), 'Password changed'), { small: true, label: `Change the password of ${u.name}`, disabled: needsAdmin() }),
              button('Delete', () => after(remove(u.name), 'User deleted'), { small: true, kind: 'danger', label: `Delete ${u.name}`, disabled: needsAdmin() })) : null),
          },
        ],
      }),
      list?.items?.length ? h('p', { class: 'muted' }, `Roles are settings of node ${session.node}: --http-admins, --http-readers and super.users.`) : null);
  }

  const poller = watch((signal) => get('/api/v1/users', query(), { signal }), { signal: page.signal, every: 5000, draw });
  page.onQuery(poller.refresh);
  draw();
}

/** @param {string} name */
function withoutCredentials(name) {
  if (name === '*') return 'everyone who logs in';
  return name === 'ANONYMOUS' ? 'everyone' : 'no stored credentials';
}

function passwordFields() {
  const attrs = { type: 'password', autocomplete: 'new-password', required: true, maxlength: 1024 };
  return [textField('New password', { ...attrs, name: 'password' }), textField('Repeat the password', { ...attrs, name: 'repeated' })];
}

/** @param {Record<string, string>} values */
function passwordOf({ password, repeated }) {
  if (password !== repeated) throw new Error('The passwords differ.');
  return password;
}

function create() {
  return formDialog({
    title: 'Create user', submit: 'Create',
    fields: [
      textField('Name', { name: 'name', required: true, maxlength: 256 }, 'ACLs and roles call it User:NAME.'), ...passwordFields(),
      selectField('Mechanisms', [{ value: '', label: 'SCRAM-SHA-256 and SCRAM-SHA-512' }, 'SCRAM-SHA-256', 'SCRAM-SHA-512'], { name: 'mechanism' }),
    ],
    onSubmit: (v) => post('/api/v1/user/create', { name: v.name, password: passwordOf(v), mechanisms: v.mechanism ? [v.mechanism] : [] }),
  });
}

/** @param {string} name */
function changePassword(name) {
  return formDialog({
    title: `Change the password of ${name}`, submit: 'Change password',
    fields: [...passwordFields(), h('p', { class: 'muted' }, 'Kafka connections that are open stay open.')],
    onSubmit: (v) => post('/api/v1/user/password', { name, password: passwordOf(v) }),
  });
}

/** @param {string} name */
function remove(name) {
  const own = session.principal === `User:${name}`;
  return confirmDialog({
    title: 'Delete user', confirm: 'Delete user', typed: own ? name : undefined,
    message: [h('strong', { class: 'break' }, name), ' can then not log in. Its ACLs and its role stay, and apply to a new user of that name.', own && ' You are logged in as this user.'],
    action: () => post('/api/v1/user/delete', { name }),
  });
}
