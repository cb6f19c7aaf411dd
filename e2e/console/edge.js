// Edge hosts for a scenario, as real agent processes.
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { eventually } from './cluster.js';

/** @typedef {import('node:child_process').ChildProcess} Process */

export class Hosts {
  /** @type {Map<string, Process>} */
  processes = new Map();

  /** @param {import('./cluster.js').Cluster} cluster */
  constructor(cluster) {
    this.cluster = cluster;
    /** Each host may read the directory of its name in here. */
    this.logs = fs.mkdtempSync(path.join(cluster.dir, 'logs-'));
  }

  /** Starts a host, and waits until it is connected. @param {string} name @param {{token?: string[], agent?: string[]}} [flags] */
  async join(name, { token = [], agent = [] } = {}) {
    const { cluster } = this;
    const file = cluster.file(`${name}.token`, await cluster.sluice('fleet', 'token', 'create', ...token));
    fs.mkdirSync(path.join(this.logs, name));
    this.processes.set(name, cluster.background('agent', '--join', cluster.node('n2').fleet, '--token-file', file, '--host-name', name,
      '--data', `${this.logs}-${name}`, '--allow-read', path.join(this.logs, name), ...agent));
    await this.until(name, (host) => host.state === 'connected');
  }

  /** Waits until the fleet's view of a host passes a test. @param {string} name @param {(host: API.FleetHost) => unknown} test */
  until(name, test) {
    return eventually(`host ${name}: ${test}`, async () => test((await this.cluster.api(`/api/v1/fleet?name=${name}`)).hosts[0]));
  }

  /** @param {string} name @param {string} file @param {string} text */
  append(name, file, text) {
    fs.appendFileSync(path.join(this.logs, name, file), text);
  }

  /** @param {string} name @param {NodeJS.Signals} signal */
  async stop(name, signal) {
    const process = this.processes.get(name);
    this.processes.delete(name);
    if (process?.kill(signal)) await once(process, 'exit');
  }

  /** Kills and removes every host of the cluster, and undeploys these topologies. @param {...string} topologies */
  async end(...topologies) {
    await Promise.all([...this.processes.keys()].map((name) => this.stop(name, 'SIGKILL')));
    const { hosts } = await this.cluster.api('/api/v1/fleet');
    if (hosts.length) await this.cluster.sluice('fleet', 'remove', '--force', ...hosts.map((host) => host.name));
    for (const name of topologies) {
      await eventually(`${name} is undeployed`, () => this.cluster.api('/api/v1/undeploy', { name }).catch((error) => error.status === 404));
    }
  }
}
