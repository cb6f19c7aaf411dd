// Makes docs/console.png, the README's picture, from the tests' cluster with a few more flows.
import fs from 'node:fs';
import path from 'node:path';
import { loaded, shoot } from './browser.js';
import { freePort, root } from './cluster.js';
import { setUp } from './harness.js';

const { cluster, open } = await setUp();
const { dir } = cluster;
const tail = (name) => `{type: taildir, filegroups: f, filegroups.f: ${dir}/${name}.log, positionFile: ${dir}/${name}.json, batchSize: 1000, channels: [CHANNELS]}`;
const kafka = (topic, channel) => `{type: kafka, channel: ${channel}, kafka: {bootstrap.servers: "this-node:9092", topic: ${topic}}}`;

fs.mkdirSync(path.join(dir, 'archive'));
await cluster.sluice('acl', 'allow', 'User:agent-edge', 'write', '--topic', 'clicks');
await cluster.sluice('deploy', cluster.file('edge.yaml', `version: 1
topics:
  clicks: {partitions: 6, replicas: 3}
agents:
  edge:
    placement: node=n2
    sources:
      nginx: ${tail('nginx').replace('CHANNELS', 'main, copy')}
      cdn: ${tail('cdn').replace('CHANNELS', 'main')}
    channels:
      main: {type: file, capacity: 1000000}
      copy: {type: file, capacity: 200000}
    sinks:
      publish: ${kafka('clicks', 'main')}
      legacy: {type: avro, channel: copy, hostname: 127.0.0.1, port: ${await freePort()}}
`));
for (const [topic, group] of [['clicks', 'analytics'], ['clicks', 'analytics'], ['clicks', 'fraud'], ['orders', 'billing'], ['orders', 'billing']]) {
  cluster.background('topic', 'consume', topic, '--group', group);
}

setInterval(() => {
  const wave = (mean, period) => Math.round(mean * (1 + 0.35 * Math.sin(Date.now() / period)));
  const lines = (n) => 'GET /products/42 200\n'.repeat(n);
  fs.appendFileSync(path.join(dir, 'nginx.log'), lines(wave(240, 3000)));
  fs.appendFileSync(path.join(dir, 'cdn.log'), lines(wave(900, 4700)));
}, 100).unref();

const page = await open('#/flow', { width: 1280, height: 500 });
await loaded(page);
await page.waitForTimeout(Number(process.env.WAIT ?? 45_000)); // until the trends span their cards
await page.screenshot({ path: path.join(root, 'docs/console.png'), fullPage: true });
if (process.argv[2]) await shoot(page, process.argv[2]);
console.log(page.problems());
await page.context().browser().close();
process.exit();
