// Takes screenshots of the tests' cluster with 200 simulated hosts and 30 definitions:
//
//   node fleet.js [--out DIR] [--stay]
//
// With --stay the cluster keeps running, for a look by hand.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { loaded, shoot } from './browser.js';
import { eventually, root, scratch, start } from './cluster.js';
import { setUp } from './harness.js';

const { values: { out, stay } } = parseArgs({ options: { out: { type: 'string', default: 'screenshots' }, stay: { type: 'boolean' } } });
const services = ['checkout', 'search', 'payments', 'catalog', 'gateway', 'accounts', 'shipping', 'reviews', 'mailer', 'recommendations'];
const logs = { access: () => 'access-logs', audit: () => 'audit', events: (service) => `${service}-events` };

const simulator = process.env.SLUICE_SIMULATOR ?? path.join(scratch(), 'simulate');
if (!process.env.SLUICE_SIMULATOR) execFileSync('go', ['build', '-o', simulator, './runtime/internal/fleet/simulate'], { cwd: root });
const { cluster, browser, open } = await setUp();

/** Three agents, on the twenty hosts of a service. */
const definition = (service, capacity) => cluster.file(`${service}.yaml`, `version: 1\nagents:\n${Object.entries(logs).map(([log, topic]) => `  ${service}-${log}:
    placement: hosts role=r${services.indexOf(service)}
    sources: {tail: {type: taildir, filegroups: f, filegroups.f: /var/log/${service}/${log}.log, channels: [disk]}}
    channels: {disk: {type: file, capacity: ${capacity}}}
    sinks: {publish: {type: kafka, channel: disk, kafka: {bootstrap.servers: "this-node:9092", topic: ${topic(service)}}}}\n`).join('')}`);

await cluster.sluice('topic', 'create', 'access-logs', 'audit', ...services.map(logs.events), '--partitions', '1');
await cluster.sluice('group', 'seek', 'warehouse', '--topic', 'orders', '--to', '0');
const token = cluster.file('join.token', await cluster.sluice('fleet', 'token', 'create')), { version } = await cluster.api('/api/v1/status');
const simulate = (...args) =>
  start(simulator, ['-join', cluster.nodes.map((n) => n.fleet).join(), '-token-file', token, '-version', version, '-roles', '10', ...args], { stdio: 'inherit' });
simulate('-hosts', '198', '-failing', '1');
const doomed = simulate('-first', '198', '-hosts', '2');
await eventually('all hosts have joined', async () => (await cluster.api('/api/v1/fleet')).totals.connected === 200, 180_000);
for (const service of services) await cluster.sluice('deploy', definition(service, 1_000_000));
doomed.kill();
cluster.background('deploy', definition('search', 2_000_000), '--rollout', '1,25%,100%', '--soak', '10m');
await eventually('two hosts are silent', async () => (await cluster.api('/api/v1/fleet')).totals.silent === 2, 90_000);

fs.mkdirSync(out, { recursive: true });
for (const [name, hash] of Object.entries({
  flow: '#/flow', table: '#/flow?view=table', topologies: '#/flow?group=topology', focus: '#/flow?focus=topology:checkout', hosts: '#/hosts',
  'sink-on-hosts': '#/flow/checkout/checkout-access/sink/publish', source: '#/flow/shop/shop/source/tail', topic: '#/topics/orders?tab=history', node: '#/nodes/n1',
})) {
  const page = await open(hash);
  await loaded(page);
  await page.waitForTimeout(1500); // rates need a second sample
  console.log(await shoot(page, path.join(out, name)), ...page.problems());
  await page.context().close();
}
await browser.close();
console.log(await cluster.sluice('top', '--count', '1'), await cluster.sluice('topology', 'list'));
if (stay) console.log(`${cluster.nodes[0].url}, until Ctrl-C`);
else process.exit();
