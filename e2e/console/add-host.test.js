// "Add a host": its commands are pasted into a real shell.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { packageCommands } from '../../runtime/internal/adminserver/internal/console/static/pages/hosts/commands.js';
import { freePort, root, scratch, start } from './cluster.js';
import { Hosts } from './edge.js';
import { checkAccessibility, keepPicture, scenario } from './harness.js';

const awkward = '/srv/it\'s "a" $(touch hacked) `touch hacked` \\ logs';

/** A home directory, with these shell scripts first on the PATH. @param {Record<string, string>} scripts */
function machine(scripts) {
  const home = scratch();
  for (const [name, text] of Object.entries(scripts)) fs.writeFileSync(path.join(home, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  return { cwd: home, env: { HOME: home, PATH: `${home}:${process.env.PATH}` } };
}

/** Fills the form, and returns the dialog with the commands. @param {Record<string, string>} values by label */
async function createToken(page, values) {
  const dialog = page.getByRole('dialog', { name: 'Add a host' });
  for (const [label, value] of Object.entries(values)) await dialog.getByLabel(label).fill(value);
  await dialog.getByRole('button', { name: 'Create a token' }).click();
  return dialog;
}

scenario('the commands for the plain binary make a host appear, and a mistake makes no token', async ({ cluster, open }) => {
  const page = await open('#/hosts');
  page.allow(/422/);
  const tokens = async () => (await cluster.api('/api/v1/fleet/tokens'))?.length ?? 0;
  const before = await tokens();
  await page.getByRole('button', { name: 'Add a host' }).click();
  assert.equal(await page.getByLabel('Addresses of the nodes').inputValue(), cluster.nodes.map((n) => n.fleet).join(', '));
  await page.getByText('Only this machine can reach these').waitFor();
  await checkAccessibility(page);
  await keepPicture(page, 'add-host-form');
  for (const [values, message] of [
    [{ Paths: 'logs' }, 'want an absolute path'],
    [{ Paths: awkward, 'Host name': 'a; b' }, 'Host name: want'],
    [{ 'Host name': 'pasted-1', Labels: 'role' }, 'Label role: want KEY=VALUE'],
    [{ Labels: 'role=$(id)' }, 'letters, digits'],
  ]) await (await createToken(page, values)).getByRole('alert').getByText(message).waitFor();
  assert.equal(await tokens(), before);

  const dialog = await createToken(page, { Labels: 'role=web, dc=ams' });
  await dialog.getByRole('button', { name: 'Plain binary' }).click();
  await dialog.getByText('Waiting for the host').waitFor();
  await keepPicture(page, 'add-host-binary');
  const host = machine({ sluice: `printf '%s\\n' "$@" > args; exec ${cluster.bin} "$@"` });
  const shell = start('sh', ['-c', await dialog.locator('pre').innerText()], { ...host, detached: true, stdio: 'ignore' });
  try {
    await dialog.getByText('pasted-1 has joined').waitFor();
    await checkAccessibility(page);
    assert.equal(fs.readFileSync(path.join(host.cwd, 'args'), 'utf8').trimEnd().split('\n').at(-1), awkward);
    assert.equal(fs.statSync(path.join(host.cwd, 'sluice.token')).mode & 0o777, 0o600);
    assert.ok(!fs.existsSync(path.join(host.cwd, 'hacked')));
    await dialog.getByRole('button', { name: 'Done' }).click();
    await page.getByRole('row', { name: /^pasted-1 healthy .*dc=ams.*role=web/ }).waitFor();
    assert.doesNotMatch(await page.content(), /sluice1\./);
  } finally {
    process.kill(-shell.pid, 'SIGKILL');
    await new Hosts(cluster).end();
  }
});

/** The command of the packages' unit, as systemd would make it from settings without quotes. @param {string} dir stands for /etc/sluice */
function commandOfUnit(dir) {
  const unit = fs.readFileSync(path.join(root, 'packaging/linux/sluice-edge.service'), 'utf8');
  const [, file] = /^EnvironmentFile=-?\/etc\/sluice\/(.*)$/m.exec(unit);
  const settings = Object.fromEntries([...fs.readFileSync(path.join(dir, file), 'utf8').matchAll(/^(\w+)=(.*)$/gm)].map((m) => m.slice(1)));
  const [, command] = /^ExecStart=\/usr\/bin\/sluice (.*)$/m.exec(unit);
  return command.replaceAll('/etc/sluice', dir).replaceAll('%S', dir).replace(/\$\{?(\w+)\}?/g, (_, name) => settings[name] ?? '').trim().split(/ +/);
}

scenario("the commands for the packages give the unit what it needs to join", async ({ cluster, open }) => {
  const page = await open('#/hosts');
  await page.getByRole('button', { name: 'Add a host' }).click();
  await page.getByRole('dialog').getByText('Access').click();
  const dialog = await createToken(page, { Labels: 'role=db', 'Host name': 'pasted-2', Principal: 'User:db' });
  const host = machine({ sudo: 'exec "$@"', systemctl: 'echo "$@" >> systemctl.log' });
  const commands = await dialog.locator('pre').innerText();
  await keepPicture(page, 'add-host-package');
  execFileSync('sh', ['-c', commands.replaceAll('/etc/sluice', host.cwd)], host);
  assert.equal(fs.readFileSync(path.join(host.cwd, 'systemctl.log'), 'utf8'), 'enable sluice-edge\nrestart sluice-edge\n');
  const hosts = new Hosts(cluster);
  hosts.processes.set('pasted-2', cluster.background(...commandOfUnit(host.cwd)));
  try {
    await dialog.getByRole('link', { name: 'pasted-2' }).click();
    await page.getByText(/Labels\s*role=db.*Writes as\s*User:db/).waitFor();
  } finally {
    await hosts.end();
  }

  // systemd unquotes twice: the file's value, and then each word of it.
  const quoted = packageCommands({ token: 't', addresses: ['n1:1'], name: '', labels: [], readable: ['/a b', '/\'"$\\'] });
  execFileSync('sh', ['-c', quoted.replaceAll('/etc/sluice', host.cwd)], host);
  assert.equal(fs.readFileSync(path.join(host.cwd, 'edge.env'), 'utf8'),
    `JOIN=n1:1\nARGS=\n${String.raw`ALLOW="--allow-read '/a b' --allow-read '/\\'\"\$\\\\'"`}\n`);
});

scenario('a reader cannot add a host', async ({ open }) => {
  const page = await open('#/hosts', { user: 'reader' });
  await page.getByRole('button', { name: 'Add a host' }).click({ force: true });
  await page.getByText('This needs the admin role').waitFor();
  assert.equal(await page.getByRole('dialog').count(), 0);
});

scenario('without a port for hosts, the dialog says which flag opens one', async ({ cluster, open }) => {
  const http = `127.0.0.1:${await freePort()}`;
  const node = start(cluster.bin, ['serve', '--data', scratch(), '--http', http, '--kafka', `127.0.0.1:${await freePort()}`, '--ready-json'],
    { stdio: ['ignore', 'pipe', 'ignore'] });
  try {
    await once(node.stdout, 'data');
    const page = await open('/#/hosts', { url: `http://${http}` });
    await page.getByRole('button', { name: 'Add a host' }).click();
    await page.getByRole('dialog').getByText('--fleet 0.0.0.0:7422').waitFor();
    await checkAccessibility(page);
    await keepPicture(page, 'add-host-no-port');
    await page.context().close();
  } finally {
    node.kill('SIGKILL');
  }
});
