// Edge hosts, as real agent processes.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { freePort } from './cluster.js';
import { checkAccessibility, eventually, full, scenario } from './harness.js';

const topology = (dir, sink) => `version: 1
agents:
  web:
    placement: hosts role=web
    sources:
      tail: {type: taildir, filegroups: app, filegroups.app: ${dir}/app.log, channels: [disk]}
    channels:
      disk: {type: file}
    sinks:
      out: {channel: disk, ${sink}}
`;

const ownFile = `a1.sources = r1 r2 r3
a1.channels = c1
a1.sinks = k1
a1.sources.r1.type = seq
a1.sources.r1.totalEvents = 10
a1.sources.r1.channels = c1
${['r2', 'r3'].map((name) => `a1.sources.${name}.type = spooldir
a1.sources.${name}.spoolDir = missing/<b>${name}</b>
a1.sources.${name}.channels = c1`).join('\n')}
a1.channels.c1.type = memory
a1.sinks.k1.type = null
a1.sinks.k1.password = hunter22
a1.sinks.k1.channel = c1
`;

/** While only web-1 has the new version, web-2's definition is the old one. */
async function followFirstStage(page, rollout) {
  await page.go('#/hosts');
  await rollout.getByRole('link', { name: '1 of 2 hosts updated' }).click();
  await page.getByRole('row', { name: /^web-2/ }).waitFor({ state: 'detached' });
  await page.getByRole('row', { name: /^web-1/ }).waitFor();
  await page.go('#/flow/weblogs/web/sink/out/web-2');
  await page.getByRole('link', { name: 'Definition' }).click();
  await page.getByText(/^web-2 runs version/).waitFor();
  assert.doesNotMatch(await page.getByRole('main').innerText(), /batchSize: 7/);
  await rollout.getByText('running').waitFor();
  await checkAccessibility(page);
}

async function applyBadRevision(page, rollout, logs) {
  await page.go('#/deploy/weblogs/edit');
  await page.getByRole('textbox').fill(topology(logs, 'type: file_roll, sink.directory: /srv/not-allowed'));
  await page.getByRole('button', { name: 'Plan' }).click();
  await page.getByText(/^Would be refused on web-1 and 1 more: .*--allow-write/).waitFor();
  await page.getByRole('textbox').fill(topology(logs, `type: avro, hostname: 127.0.0.1, port: ${await freePort()}`));
  await page.getByRole('button', { name: 'Plan' }).click();
  await page.getByText('Changes on 2 hosts: web-1, web-2').waitFor();
  await page.getByRole('button', { name: 'Apply' }).click();
  await rollout.getByText('running').waitFor();
  await rollout.getByText('rolled back', { exact: true }).waitFor({ timeout: 90_000 });
  assert.match(await rollout.innerText(), /stopped at 1 of 2 hosts.*User:admin.*connection refused/s);
}

scenario('hosts are listed, drawn once, paused together and removed, and a rollout shows its progress', async ({ cluster, open }) => {
  const page = await open('#/hosts');
  page.allow(/404.*(topology\/history|component\?)/); // the cluster has no history of a host's own file, and a busy node reports late
  await page.getByText('No host has joined').waitFor();
  const token = cluster.file('join.token', await cluster.sluice('fleet', 'token', 'create'));
  const logs = fs.mkdtempSync(path.join(cluster.dir, 'logs-'));
  fs.linkSync(path.join(cluster.dir, 'app.log'), path.join(logs, 'app.log'));
  const join = (name, node, ...args) =>
    cluster.background('agent', '--join', cluster.node(node).fleet, '--token-file', token, '--host-name', name, '--data', path.join(cluster.dir, name), ...args);
  const hosts = {
    'web-1': join('web-1', 'n1', '--label', 'role=web,dc=ams', '--allow-read', logs),
    'web-2': join('web-2', 'n2', '--label', 'role=web,dc=fra', '--allow-read', logs),
    legacy: join('legacy', 'n3', '--name', 'a1', '--conf-file', cluster.file('own.conf', ownFile)),
  };
  const rollout = page.getByRole('listitem', { name: 'Rollout of weblogs' });
  let deploying;
  try {
    await page.getByText('3 of 3').waitFor();
    await Promise.all([
      cluster.sluice('deploy', cluster.file('weblogs.yaml', topology(logs, 'type: "null"')), '--rollout', '1,100%', '--soak', '2s'),
      rollout.getByText('2 of 2 hosts updated').waitFor({ timeout: 60_000 }),
    ]);
    assert.match(await cluster.sluice('topology', 'list'), /weblogs +web +role=web /);
    await page.getByRole('row', { name: /^legacy failing .*missing\/<b>r2<\/b>/ }).waitFor();
    await page.getByRole('link', { name: 'dc=fra' }).click();
    await page.getByRole('row', { name: /^web-1/ }).waitFor({ state: 'detached' });
    await page.getByRole('row', { name: /^web-2 healthy .*weblogs v1/ }).waitFor();

    if (full) await applyBadRevision(page, rollout, logs);
    await checkAccessibility(page);

    await page.go('#/flow?q=web');
    await page.getByText('2 hosts', { exact: true }).waitFor();
    await page.getByRole('link', { name: /^sink out/ }).click();
    if (full) await page.getByRole('img', { name: /^Rate: .*at most [1-9]/ }).waitFor({ timeout: 90_000 });
    await page.getByRole('button', { name: 'Tap' }).click();
    await page.getByRole('dialog', { name: /on web-[12]$/ }).getByText('"customer"').first().waitFor();
    await page.keyboard.press('Escape');
    await page.getByRole('button', { name: 'Pause' }).click();
    await page.getByRole('dialog', { name: 'Pause sink out on 2 instances' }).getByRole('button', { name: 'Pause' }).click();
    await page.getByText('paused on 2 of 2').waitFor({ timeout: 60_000 });
    await page.go('#/hosts/web-2');
    await page.getByRole('row', { name: /^web\/out .*paused/ }).getByRole('link').click();
    await page.getByRole('list', { name: /^Log/ }).getByText('sink paused').waitFor();
    await page.getByRole('link', { name: 'sink out' }).click();
    await page.getByRole('table', { name: 'Instances' }).waitFor();
    await page.getByRole('button', { name: 'Resume' }).click();
    await page.getByRole('dialog').getByRole('button', { name: 'Resume' }).click();
    await page.getByRole('list', { name: /^Log/ }).getByText('sink resumed').waitFor();
    await page.getByRole('main').getByRole('link', { name: 'Dead letters' }).click();
    await page.getByText('No dead letters').waitFor();

    // A rollout begins with a healthy host, and each host reports the end of its pause in its own time.
    await eventually('both hosts are healthy', async () =>
      (await cluster.api('/api/v1/fleet')).hosts.filter((host) => host.name.startsWith('web-') && host.health === 'ok').length === 2);
    deploying = cluster.background('deploy', cluster.file('weblogs.yaml', topology(logs, 'type: "null", batchSize: 7')), '--rollout', '1,100%', '--soak', '10m');
    await followFirstStage(page, rollout);

    await page.go('#/hosts/legacy');
    await page.getByText(/Received\s*10\s*Delivered\s*10\s*Held\s*0/).waitFor();
    await page.locator('.notice', { hasText: /missing\/<b>r2<\/b>.*missing\/<b>r3<\/b>/ }).waitFor();
    await page.getByRole('link', { name: 'a1/k1' }).click();
    await page.getByRole('heading', { name: 'Settings on legacy' }).waitFor();
    assert.doesNotMatch(await page.content(), /hunter22/);
    await page.getByRole('link', { name: 'Definition' }).click();
    await page.getByText('a1.sources.r1.totalEvents = 10').waitFor();
    await page.getByText('a1.sinks.k1.password = ***').waitFor();

    await page.go('#/hosts?only=offline');
    hosts.legacy.kill('SIGKILL');
    await page.getByRole('row', { name: /^legacy disconnected/ }).getByRole('link', { name: 'legacy' }).click();
    await page.getByText(/Received\s*–\s*Delivered\s*–/).waitFor();
    await page.getByRole('button', { name: 'Remove' }).click();
    await page.getByLabel('Type legacy to confirm').fill('legacy');
    await page.keyboard.press('Enter');
    await page.getByText('2 of 2', { exact: true }).waitFor();
  } finally {
    deploying?.kill();
    await Promise.all(Object.values(hosts).map((host) => host.kill('SIGKILL') && once(host, 'exit')));
    await cluster.sluice('fleet', 'remove', '--force', ...(await cluster.api('/api/v1/fleet')).hosts.map((host) => host.name));
    await eventually('it is undeployed', () => cluster.api('/api/v1/undeploy', { name: 'weblogs' }).catch((error) => error.status === 404));
  }
});

scenario('a host that no running node has heard from has an unknown backlog', async ({ open }) => {
  const page = await open('#/topics');
  await page.route('**/api/v1/fleet*', async (route) => { // for real, all nodes would have to restart
    const json = await (await route.fetch()).json();
    json.hosts = [{ name: 'away', state: 'disconnected', health: 'warning', principal: 'User:web', token: 't', joined: new Date().toISOString(), ledger: json.ledger }];
    json.totals.hosts = 1;
    await route.fulfill({ json });
  });
  await page.go('#/hosts');
  await page.getByRole('row', { name: /^away .*unknown/ }).getByRole('link', { name: 'away' }).click();
  await page.getByRole('button', { name: 'Remove' }).click();
  await page.getByRole('dialog').getByText('it may hold events').waitFor();
  await page.unrouteAll({ behavior: 'ignoreErrors' });
});
