// Makes docs/images/console.png, the README's picture, from the tests' cluster with a few more flows.
import fs from 'node:fs';
import path from 'node:path';
import { loaded } from './browser.js';
import { freePort, root } from './cluster.js';
import { setUp } from './harness.js';

const { cluster, open } = await setUp();
const { dir } = cluster;
const tail = (name, channels) => `{type: taildir, filegroups: f, filegroups.f: ${dir}/${name}.log, positionFile: ${dir}/${name}.json, batchSize: 1000, channels: [${channels}]}`;
const kafka = (topic, channel) => `{type: kafka, channel: ${channel}, kafka: {bootstrap.servers: "this-node:9092", topic: ${topic}}}`;

fs.mkdirSync(path.join(dir, 'archive'));
await cluster.sluice('acl', 'allow', 'User:agent-edge', 'write', '--topic', 'clicks');
await cluster.sluice('deploy', '--no-wait', cluster.file('edge.yaml', `version: 1
topics:
  clicks: {partitions: 6, replicas: 3}
agents:
  edge:
    placement: node=n2
    sources:
      nginx: ${tail('nginx', 'main, copy')}
      cdn: ${tail('cdn', 'main')}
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
await page.waitForTimeout(40_000); // for the curves
await page.screenshot({ path: path.join(root, 'docs/images/console.png'), fullPage: true });
await page.context().browser().close();
process.exit();
