// "Add a host": a form that creates a join token, and then the commands to paste on the host.
import { get, post } from '../../lib/api.js';
import { formDialog, openDialog } from '../../lib/dialog.js';
import { h, render } from '../../lib/dom.js';
import { selectField, textArea, textField } from '../../lib/form.js';
import { dateTime, plural } from '../../lib/format.js';
import { watch } from '../../lib/poll.js';
import { href } from '../../lib/router.js';
import { needsAdmin } from '../../lib/session.js';
import { button, errorState, notice, segmented, snippet } from '../../lib/ui.js';
import { binaryCommands, packageCommands } from './commands.js';

/** @typedef {import('./commands.js').Joining} Joining */

const title = 'Add a host';

export const addHostButton = () => button(title, addHost, { kind: 'primary', disabled: needsAdmin() });

async function addHost() {
  const nodes = (await get('/api/v1/overview', { limit: 0 })).nodes ?? [];
  const addresses = nodes.flatMap((node) => node.fleet ?? []);
  const away = nodes.filter((node) => !node.reporting).map((node) => node.name);
  const missing = away.length > 0 && notice('warn', `No answer from ${away.join(', ')}, so a --fleet port there is not listed.`);
  if (!addresses.length) return void openDialog(title, null, noPort(), missing);

  /** @type {{token: API.JoinToken, joining: Joining} | undefined} */
  let created;
  await formDialog({
    title, submit: 'Create a token', fields: [missing, fields(addresses)],
    async onSubmit(values) {
      const joining = joiningOf(values);
      const token = await post('/api/v1/fleet/token/create', tokenRequestOf(values));
      created = { token, joining: { ...joining, token: token.token ?? '' } };
    },
  });
  if (created) showCommands(created.token, created.joining);
}

function noPort() {
  return [
    notice('warn', 'No node has a port for hosts.'),
    h('p', null, 'Restart the nodes, one at a time, with this flag added. Then come back here.'),
    snippet('--fleet 0.0.0.0:7422'),
    h('p', { class: 'muted' }, 'The port always needs TLS and a token. Hosts dial out, and open no port themselves.'),
  ];
}

/** @param {string} address */
const isLoopback = (address) => /^(localhost|127\.[\d.]+|\[::1\]):/.test(address);

/** @param {string[]} addresses */
function fields(addresses) {
  const addressHint = addresses.every(isLoopback)
    ? 'Only this machine can reach these. For others, start the nodes with --fleet 0.0.0.0:PORT.'
    : 'As the host reaches them, or a TCP load balancer.';
  const uses = [
    { value: 'one', label: 'One host' },
    { value: 'many', label: 'Any number of hosts' },
    { value: 'ephemeral', label: 'Autoscaled hosts, which leave for good' },
  ];
  return [
    textField('Labels', { name: 'labels', placeholder: 'role=web, dc=ams' }, 'Topologies choose hosts by these. With none, a host picks its own.'),
    textField('Host name', { name: 'name', placeholder: "The machine's name" }),
    textArea('Paths that topologies may read', { name: 'readable', rows: 2, value: '/var/log\n/run/log/journal' }, 'One on each line.'),
    textField('Addresses of the nodes', { name: 'addresses', value: addresses.join(', '), required: true }, addressHint),
    selectField('The token is for', uses, { name: 'use' }),
    textField('Valid for', { name: 'ttl', value: '24h' }, 'After that no new host can join, so autoscaling needs longer. 0 never expires.'),
    h('details', null, h('summary', { class: 'muted' }, 'Access'), h('div', { class: 'stack' },
      textField('Principal', { name: 'principal', placeholder: 'User:host-NAME' }, 'Whose ACLs and quotas apply to the host.'))),
  ];
}

/** @param {string} text */
const listOf = (text) => text.split(/[\s,]+/).filter(Boolean);

/** Refuses what the agent would, before a token is made for it. The node checks the rest. @param {Record<string, string>} values */
function joiningOf(values) {
  const name = values.name.trim();
  const addresses = listOf(values.addresses);
  const readable = values.readable.split('\n').map((line) => line.trim()).filter(Boolean);
  const badAddress = addresses.find((address) => !/^([\w.-]+|\[[\w:.%]+\]):\d{1,5}$/.test(address));
  const badPath = readable.find((path) => !/^\/\P{C}*$/u.test(path));
  if (name && !/^[A-Za-z0-9][\w.-]{0,127}$/.test(name)) throw new Error('Host name: want at most 128 letters, digits and . _ -');
  if (name && values.use !== 'one') throw new Error('Host name: each host needs its own, so leave it empty, or make the token for one host.');
  if (badAddress || !addresses.length) throw new Error(`Address ${badAddress ?? values.addresses}: want HOST:PORT.`);
  if (badPath) throw new Error(`Path ${badPath}: want an absolute path, without control characters.`);
  return { name, addresses, readable, labels: listOf(values.labels).filter((label) => !label.endsWith('=*')) };
}

/** @param {Record<string, string>} values */
function tokenRequestOf(values) {
  /** @type {Map<string, string>} */
  const labels = new Map();
  for (const label of listOf(values.labels)) {
    const [, key, value] = /^([^=]+)=(.+)$/.exec(label) ?? [];
    if (!key || labels.has(key)) throw new Error(`Label ${label}: want KEY=VALUE, and each key once.`);
    labels.set(key, value);
  }
  return {
    labels: Object.fromEntries(labels),
    ttl: values.ttl.trim(),
    principal: values.principal.trim(),
    maxHosts: values.use === 'one' ? 1 : 0,
    ephemeral: values.use === 'ephemeral',
  };
}

const forms = [
  { id: 'package', label: 'deb or rpm package', commands: packageCommands, help: 'Install the package, then paste this. It replaces /etc/sluice/edge.env.' },
  { id: 'binary', label: 'Plain binary', commands: binaryCommands, help: 'Put sluice on the PATH, then paste this. The agent runs until you stop it.' },
];

/** @param {API.JoinToken} token @param {Joining} joining */
function showCommands(token, joining) {
  const dialog = openDialog(title, { wide: true });
  const poller = watch((signal) => get('/api/v1/fleet', {}, { signal }), { signal: dialog.signal, draw });
  const open = Object.entries(token.labels ?? {}).filter(([, value]) => value === '*').map(([key]) => `--label ${key}=VALUE`);
  let [form] = forms;

  /** @param {string} id */
  function choose(id) {
    form = forms.find((f) => f.id === id) ?? form;
    draw();
  }

  function draw() {
    // A form keeps a click beside the dialog from closing it: the token cannot be shown again.
    render(dialog.body, h('form', { class: 'stack', 'data-modal': true },
      h('div', null, segmented('Installed as', forms, form.id, choose)),
      h('p', null, form.help, open.length > 0 && ` Add ${open.join(' ')} to the flags.`),
      snippet(form.commands(joining)),
      h('p', { class: 'muted' }, `The token ${token.id} is shown only now. It ${token.expires ? `expires at ${dateTime(token.expires)}` : 'never expires'}.`),
      errorState(poller.error, poller.refresh),
      h('div', { role: 'status' }, arrivals(poller.data, token)),
      h('div', { class: 'dialog-actions' }, button('Done', dialog.close))));
  }

  draw();
}

/** @param {API.Fleet | undefined} fleet @param {API.JoinToken} token */
function arrivals(fleet, token) {
  const joined = (fleet?.hosts ?? []).filter((host) => host.token === token.id);
  if (!joined.length) return notice('info', 'Waiting for the host to join. If it does not, its log says why: journalctl -u sluice-edge, or the output of the agent.');
  const [{ name }] = joined;
  const others = joined.length > 1 ? ` and ${plural(joined.length - 1, 'other host')} have` : ' has';
  return notice('ok', h('a', { href: href(['hosts', name]) }, name), `${others} joined.`);
}
