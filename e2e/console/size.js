// Measures the console on a large cluster: each page's time until it shows data, and the nodes' CPU time while it is open.
//
//   node size.js [--topics 1000] [--replicas 3] [--seconds 20] [--profiles DIR] [HASH...]
//
// Each topic has ten partitions with records, and a group that is behind in all of them. 50 records a second arrive all over them.
// It reads /proc, so it needs Linux.
import { execFile, execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs, promisify } from 'node:util';
import { pages } from '../../runtime/internal/adminserver/internal/console/static/pages.js';
import { loaded } from './browser.js';
import { eventually, passwords, setUp } from './harness.js';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    topics: { type: 'string', default: '1000' }, replicas: { type: 'string', default: '3' }, seconds: { type: 'string', default: '20' }, profiles: { type: 'string' },
  },
});
const seconds = Number(values.seconds), partitions = 10;
const topics = Array.from({ length: Number(values.topics) }, (_, i) => `t${String(i).padStart(4, '0')}`);
const hashes = positionals.length ? positionals : [...pages.map((p) => `#/${p.name}`), '#/topics/t0000', '#/groups/reads-t0000'];
const ticksPerSecond = Number(execFileSync('getconf', ['CLK_TCK']));

const { cluster, browser, open } = await setUp();
const totals = async () => (await cluster.api('/api/v1/overview?limit=0')).totals;

async function createTopics() {
  for (let i = 0; i < topics.length; i += 100) {
    await cluster.sluice('topic', 'create', ...topics.slice(i, i + 100), '--partitions', String(partitions), '--replicas', values.replicas);
    console.error(`created ${Math.min(i + 100, topics.length)} of ${topics.length} topics`);
  }
}

async function writeRecords() {
  const log = cluster.file('spread.log', '');
  const line = (n) => `${topics[Math.floor(n / partitions) % topics.length]} ${n % partitions} record ${n}\n`;
  const all = topics.length * partitions;
  fs.appendFileSync(log, Array.from({ length: all }, (_, n) => line(n)).join(''));
  await cluster.sluice('acl', 'allow', 'User:agent-spread', 'write', '--topic', '*');
  await cluster.sluice('deploy', cluster.file('spread.yaml', `version: 1
agents:
  spread:
    placement: node=n1
    sources:
      tail:
        {type: taildir, filegroups: f, filegroups.f: ${log}, positionFile: ${log}.json, channels: [c], interceptors: i, interceptors.i.type: regex_extractor,
         interceptors.i.regex: '^(\\S+) (\\d+)', interceptors.i.serializers: t p, interceptors.i.serializers.t.name: topic, interceptors.i.serializers.p.name: partition}
    channels:
      c: {type: memory, capacity: 100000}
    sinks:
      k: {type: kafka, channel: c, partitionIdHeader: partition, kafka: {bootstrap.servers: "this-node:9092", topic: "t%{n}"}}
`));
  await eventually('every partition has a record', async () => {
    await sleep(1000);
    return (await cluster.api('/api/v1/overview?limit=0')).agents.find((a) => a.name === 'spread').ledger.delivered >= all;
  }, 600_000);
  let n = 0;
  setInterval(() => fs.appendFileSync(log, Array.from({ length: 50 }, () => line((n += 7919) % all)).join('')), 1000);
}

/** The CPU time of each node so far, in seconds. */
const cpu = () => cluster.nodes.map((n) => {
  const [user, system] = fs.readFileSync(`/proc/${n.process.pid}/stat`, 'utf8').split(') ')[1].split(' ').slice(11, 13);
  return (Number(user) + Number(system)) / ticksPerSecond;
});

/** Each node's load over the next seconds, in percent of a core. */
async function load(name) {
  const before = cpu(), began = performance.now();
  if (values.profiles) {
    const profile = await fetch(`${cluster.nodes[0].url}/debug/pprof/profile?seconds=${seconds}`, { headers: { Authorization: `Basic ${btoa(`admin:${passwords.admin}`)}` } });
    fs.writeFileSync(path.join(values.profiles, `${name.replace(/\W+/g, '-').replace(/^-/, '')}.pprof`), Buffer.from(await profile.arrayBuffer()));
  } else {
    await sleep(seconds * 1000);
  }
  return cpu().map((after, i) => (100_000 * (after - before[i])) / (performance.now() - began));
}

await createTopics();
await writeRecords();
await promisify(execFile)('go', ['run', './makegroups', cluster.nodes[0].kafka, 'admin', passwords.admin, ...topics], { cwd: import.meta.dirname });
const size = await eventually('the cluster has settled', async () => {
  const t = await totals();
  return t.groups > topics.length && t.offline + t.underReplicated === 0 && t;
}, 600_000);
console.log(`${size.topics} topics, ${size.partitions} partitions with ${values.replicas} replicas, ${size.groups} groups; the browser asks n1`);

const print = (name, usable, loads) => console.log(name.padEnd(24) + [usable, ...loads].map((cell) => cell.padStart(11)).join(''));
print('', 'usable in', cluster.nodes.map((n) => `${n.name} CPU`));
await sleep(seconds * 1000); // the work of the start fades
// The nodes' own load drifts, so each page is compared with the periods without a console before and after it.
let before = await load('closed');
print('no console', '', before.map((percent) => `${percent.toFixed(1)} %`));
for (const hash of hashes) {
  const page = await open(hash); // a new browser context: nothing is cached
  await loaded(page);
  const usable = await page.evaluate(() => performance.now());
  const during = await load(hash);
  for (const problem of page.problems()) console.error(problem);
  await page.context().close();
  const after = await load('closed');
  const more = during.map((percent, i) => percent - (before[i] + after[i]) / 2);
  print(hash, `${Math.round(usable)} ms`, more.map((percent) => `${percent < 0 ? '' : '+'}${percent.toFixed(1)} %`));
  print('no console', '', after.map((percent) => `${percent.toFixed(1)} %`));
  before = after;
}
await browser.close();
process.exit();
