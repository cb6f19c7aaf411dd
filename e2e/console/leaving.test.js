// What stays on hosts: dead letters, and the events of those that stop, leave or are removed.
import assert from 'node:assert/strict';
import { freePort } from './cluster.js';
import { Hosts } from './edge.js';
import { checkAccessibility, eventually, keepPicture, scenario } from './harness.js';

const agent = (hosts, role, sink) => `  ${role}:
    placement: hosts role=${role}
    sources:
      log: {type: taildir, filegroups: {all: "${hosts.logs}/\${host:name}/app.log"}, channels: [disk]}
    channels:
      disk: {type: file}
    sinks:
      out: {channel: disk, ${sink}}
`;

/** Waits until the figure with this label has this value. */
const figure = (page, label, value) => page.locator(`.stats dt:text-is("${label}") + dd:text-is("${value}")`).waitFor();

scenario('dead letters, and the events of hosts that stop, leave and are removed, are shown', async ({ cluster, open }) => {
  const hosts = new Hosts(cluster);
  const stuck = ['--label', 'role=stuck', '--drain', '1s'];
  try {
    await cluster.sluice('topic', 'create', 'keyed', '-c', 'cleanup.policy=compact'); // it refuses lines, which have no key
    await cluster.sluice('acl', 'allow', 'User:host-letters', 'write', '--topic', 'keyed');
    await hosts.join('letters', { agent: ['--label', 'role=keyless'] });
    await hosts.join('rebooting', { agent: stuck });
    await hosts.join('scaled-in', { token: ['--ephemeral'], agent: stuck });
    await cluster.sluice('deploy', '--no-wait', cluster.file('stay.yaml', `version: 1\nagents:\n${
      agent(hosts, 'keyless', 'type: kafka, kafka: {bootstrap.servers: "this-node:9092", topic: keyed}')}${
      agent(hosts, 'stuck', `type: avro, hostname: 127.0.0.1, port: ${await freePort()}`)}`));
    for (const [name, lines] of Object.entries({ letters: 3, rebooting: 20, 'scaled-in': 100 })) {
      hosts.append(name, 'app.log', 'line\n'.repeat(lines));
      await hosts.until(name, (host) => host.ledger.received === lines);
    }
    await eventually('topology describe names the hosts of each failure, the worst first', async () =>
      /error +agent\/stuck\/sink\/out +rebooting,scaled-in .*refused[^]*agent\/keyless\/sink\/out +letters /.test(await cluster.sluice('topology', 'describe', 'stay')));
    await Promise.all([hosts.stop('rebooting', 'SIGTERM'), hosts.stop('scaled-in', 'SIGTERM')]);

    const page = await open('#/hosts');
    await page.getByRole('row', { name: /^rebooting stopped .*20 events/ }).waitFor();
    await page.getByRole('row', { name: /^scaled-in left .*100 events/ }).waitFor();
    for (const [label, value] of Object.entries({ Silent: 0, Stopped: 1, Left: 1, 'Dead letters': 3, Stranded: 120 })) await figure(page, label, value);
    await checkAccessibility(page);
    await keepPicture(page, 'hosts-with-events');
    assert.match(await cluster.sluice('fleet', 'list', '--sort', 'stranded'), /STRANDED.*\nscaled-in .*\nrebooting .*\nletters /);

    await page.getByRole('link', { name: 'letters', exact: true }).click();
    await figure(page, 'Dead letters', 3);
    await keepPicture(page, 'host-with-dead-letters');
    await page.getByRole('button', { name: 'Remove' }).click();
    await page.getByRole('dialog').getByText('It has 3 dead letters.').waitFor();

    await page.go('#/hosts/scaled-in');
    await figure(page, 'Stranded', 100);
    await page.getByRole('button', { name: 'Remove' }).click();
    await page.getByLabel('Type scaled-in to confirm').fill('scaled-in');
    await page.keyboard.press('Enter');
    await page.getByRole('table', { name: 'Removed hosts' }).getByRole('row', { name: /^scaled-in 100 0 0\sB/ }).waitFor();
    await checkAccessibility(page);
    await keepPicture(page, 'hosts-removed');
  } finally {
    await hosts.end('stay');
    await cluster.sluice('topic', 'delete', 'keyed', '--yes');
  }
});

scenario('a rollout names the hosts that it skipped, and the page those that are refused', async ({ open }) => {
  const page = await open('#/topics');
  await page.route('**/api/v1/fleet*', async (route) => { // for real, this takes more hosts than a rollout names
    const json = await (await route.fetch()).json(), now = new Date().toISOString();
    json.hosts = [{ name: 'web-1', state: 'stopped', health: 'ok', principal: 'User:web', token: 't', joined: now, lastSeen: now, ledger: json.ledger }];
    json.refused = [{ name: 'web-9', address: '10.0.0.9', reason: 'join token <b>t</b> is expired' }];
    json.rollouts = [{
      topology: 'web', version: 2, previous: 1, author: 'User:admin', started: now, state: 'done', stages: ['100%'], stage: 0, hosts: 30, admitted: 30, updated: 27, offline: 0,
      skippedHosts: 3, skipped: [{ name: 'web-1', reason: 'it has <b>stopped</b>' }],
    }];
    await route.fulfill({ json });
  });
  await page.go('#/hosts');
  await page.getByText('web-9 at 10.0.0.9 is refused: join token <b>t</b> is expired').waitFor();
  const rollout = page.getByRole('listitem', { name: 'Rollout of web' });
  await rollout.getByText('Skipped 3 hosts').click();
  await rollout.getByText('web-1: it has <b>stopped</b>').waitFor();
  await rollout.getByText('and 2 more').waitFor();
  await checkAccessibility(page);
  await keepPicture(page, 'rollout-skipped');
  await page.unrouteAll({ behavior: 'ignoreErrors' });
});
