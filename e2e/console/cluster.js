// A real cluster for the browser tests: three processes with users and ACLs, an agent that
// tails a log into the topic orders, and the group billing that reads it.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';

export const root = path.resolve(import.meta.dirname, '../..');

/** admin is a super user. reader has the reader role, and may read the topic orders and describe the group billing. */
export const passwords = { admin: 'a password for admin', reader: 'a password for reader' };

const run = promisify(execFile);
const children = new Set();
process.on('exit', stopAll);
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));

/** Ends every process from start(). */
export function stopAll() {
  for (const child of children) child.kill('SIGKILL');
}

/** Starts a process that ends with this one at the latest. */
export function start(command, args, options) {
  const child = spawn(command, args, options);
  children.add(child);
  child.on('exit', () => children.delete(child));
  return child;
}

/** Retries `check` until it returns something truthy, and returns that. */
export async function eventually(what, check, timeout = 30_000) {
  for (const deadline = Date.now() + timeout; ; await sleep(100)) {
    let failure;
    try {
      const result = await check();
      if (result) return result;
    } catch (error) {
      failure = error;
    }
    if (Date.now() > deadline) throw new Error(`${what}: not within ${timeout} ms${failure ? `: ${failure.message}` : ''}`);
  }
}

// Below the kernel's ephemeral ports, which an outgoing connection can take before a node binds them,
// and below those of internal/load/freeport.
let nextPort = Number(process.env.SLUICE_PORT_BASE || 10_000 + Math.floor(Math.random() * 9000));

/** The next port that nothing listens on. */
export async function freePort() {
  for (;;) {
    const port = nextPort++;
    const server = net.createServer().listen(port, '127.0.0.1');
    try {
      await once(server, 'listening');
    } catch (error) {
      if (error.code === 'EADDRINUSE') continue;
      throw error;
    }
    await once(server.close(), 'close');
    return port;
  }
}

/** A directory that is removed at the end. */
export function scratch() {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'sluice-console-'));
  process.on('exit', () => fs.rmSync(dir, { recursive: true, force: true, maxRetries: 5 }));
  return dir;
}

let built;

/** SLUICE_BIN, with the console's files from this tree; or a fresh build. */
export function binary() {
  return built ??= (async () => {
    if (process.env.SLUICE_BIN) {
      process.env.SLUICE_DEV_CONSOLE ??= path.join(root, 'runtime/internal/adminserver/internal/console/static');
      return path.resolve(process.env.SLUICE_BIN);
    }
    const file = path.join(scratch(), 'sluice');
    await run('go', ['build', '-o', file, './cmd/sluice'], { cwd: root });
    return file;
  })();
}

const shop = (dir) => `version: 1
agents:
  shop:
    placement: node=n1
    sources:
      tail: {type: taildir, filegroups: app, filegroups.app: ${dir}/app.log, positionFile: ${dir}/position.json, channels: [disk]}
    channels:
      disk: {type: file, capacity: 100000}
    sinks:
      publish: {type: kafka, channel: disk, kafka: {bootstrap.servers: "this-node:9092", topic: orders}}
`;

export class Cluster {
  dir = scratch();
  /** Each has name, url, kafka, fleet, data, log and process. The agent runs on n1, and the browser talks to it. */
  nodes = [];
  #written = 0;

  static async start() {
    const cluster = new Cluster();
    await cluster.#boot();
    await cluster.#flow();
    return cluster;
  }

  async #boot() {
    this.bin = await binary();
    const users = path.join(this.dir, 'users.txt');
    for (const [user, password] of Object.entries(passwords)) {
      await run(this.bin, ['user', 'create', user, '--password-file', this.file(`${user}.pw`, password), '--initial-users', users]);
    }
    for (const name of ['n1', 'n2', 'n3']) {
      const [http, kafka, peer, registry, fleet] = [await freePort(), await freePort(), await freePort(), await freePort(), await freePort()].map((port) => `127.0.0.1:${port}`);
      this.nodes.push({ name, http, kafka, peer, registry, fleet, url: `http://${http}`, data: path.join(this.dir, name), log: path.join(this.dir, `${name}.log`) });
    }
    for (const n of this.nodes) {
      n.args = ['serve', '--node', n.name, '--data', n.data, '--disk', `${n.data}-disk`, '--http', n.http, '--kafka', `SASL_PLAINTEXT://${n.kafka}`, '--cluster', n.peer,
        '--routes', this.nodes.filter((o) => o !== n).map((o) => `nats://${o.peer}`).join(), '--bootstrap', 'n1,n2,n3', '--fleet', n.fleet,
        '--initial-users', users, '--sasl-mechanisms', 'SCRAM-SHA-256,SCRAM-SHA-512', '--acls', '--super-users', 'User:admin',
        '--http-readers', 'User:reader', '--http-trust-owner=false', '--allow-chaos', '--registry', n.registry, '--offsets-topic-num-partitions', '3'];
    }
    this.env = {
      ...process.env,
      SLUICE_SERVER: this.nodes[0].url,
      SLUICE_SCHEMA_REGISTRY: `http://admin:${encodeURIComponent(passwords.admin)}@${this.nodes[0].registry}`,
      SLUICE_BOOTSTRAP_SERVER: this.nodes.map((n) => n.kafka).join(),
      SLUICE_COMMAND_CONFIG: this.file('admin.properties', `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="${passwords.admin}";\n`),
    };
    await Promise.all(this.nodes.map((n) => this.restart(n.name)));
  }

  async #flow() {
    await this.sluice('topic', 'create', 'orders', '--partitions', '6', '--replicas', '3');
    await Promise.all([
      this.sluice('acl', 'allow', 'User:agent-shop', 'write', '--topic', 'orders'),
      this.sluice('acl', 'allow', 'reader', 'read', '--topic', 'orders'),
      this.sluice('acl', 'allow', 'reader', 'describe', '--group', 'billing'),
    ]);
    setInterval(() => this.append(...Array.from({ length: 10 }, () => this.#order())), 200).unref();
    this.append(this.#order());
    await this.sluice('deploy', this.file('shop.yaml', shop(this.dir)));
    this.background('topic', 'consume', 'orders', '--group', 'billing');
    await eventually('billing is stable', async () => /Stable/i.test(await this.sluice('group', 'describe', 'billing')));
  }

  #order() {
    const id = ++this.#written;
    return JSON.stringify({ id, customer: `c-${100 + ((id * 37) % 400)}`, country: ['DE', 'US', 'JP', 'BR'][id % 4], total: ((id * 7919) % 20000) / 100 });
  }

  /** Adds lines to the log that the agent tails. It gets 50 orders a second anyway. */
  append(...lines) {
    fs.appendFileSync(path.join(this.dir, 'app.log'), lines.map((line) => `${line}\n`).join(''));
  }

  /** Writes a file and returns its path. */
  file(name, text) {
    fs.writeFileSync(path.join(this.dir, name), text, { mode: 0o600 });
    return path.join(this.dir, name);
  }

  /** Runs a command as admin and returns its output. A last argument {input} is its standard input. */
  async sluice(...args) {
    const { input = '' } = typeof args.at(-1) === 'object' ? args.pop() : {};
    const running = run(this.bin, args, { env: this.env, cwd: this.dir, timeout: 60_000, maxBuffer: 64 << 20 });
    running.child.stdin.on('error', () => {}).end(input); // it may not read
    return (await running).stdout;
  }

  /** Starts a command as admin, and returns its process. */
  background(...args) {
    return start(this.bin, args, { env: this.env, cwd: this.dir, stdio: 'ignore' });
  }

  /** Calls the admin API of n1: a GET, or with a body a POST. A refusal throws an error with its status. */
  async api(route, body, user = 'admin') {
    const response = await fetch(this.nodes[0].url + route, {
      method: body ? 'POST' : 'GET', body: body && JSON.stringify(body),
      headers: { 'Content-Type': 'application/json', Authorization: `Basic ${btoa(`${user}:${passwords[user]}`)}` },
    });
    if (!response.ok) throw Object.assign(new Error(`${route}: ${response.status} ${await response.text()}`), { status: response.status });
    return response.json();
  }

  node(name) {
    return this.nodes.find((n) => n.name === name);
  }

  /** kill -9, unless told otherwise. The harness starts the node again after the test. */
  async kill(name, signal = 'SIGKILL') {
    const n = this.node(name);
    n.process.kill(signal);
    await once(n.process, 'exit');
    n.process = undefined;
  }

  /** Starts a node that is not running, and waits until it is ready. */
  async restart(name) {
    const n = this.node(name);
    if (n.process) return;
    const log = fs.openSync(n.log, 'a');
    n.process = start(this.bin, [...n.args, '--ready-json'], { cwd: this.dir, stdio: ['ignore', 'pipe', log] });
    fs.closeSync(log);
    const ready = await Promise.race([
      once(n.process.stdout, 'data').then(() => true), once(n.process, 'exit').then(() => false), sleep(90_000, false, { ref: false }),
    ]);
    n.process.stdout.resume();
    if (!ready) throw new Error(`${name} did not start:\n${fs.readFileSync(n.log, 'utf8').slice(-2000)}`);
  }
}
