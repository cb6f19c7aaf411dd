// One cluster and one browser for all scenarios, which run one after the other.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { after, test } from 'node:test';
import { launch, openTab, shoot } from './browser.js';
import { Cluster, passwords, stopAll } from './cluster.js';

export { checkAccessibility, loaded, shoot } from './browser.js';
export { eventually, passwords } from './cluster.js';

/** Whether to run the steps that wait for long, as .ci/full does. */
export const full = Boolean(process.env.SLUICE_FULL);

/** Takes the screenshots of a state that only a scenario reaches, if SLUICE_PICTURES names a directory. @param {string} name */
export async function keepPicture(page, name) {
  if (process.env.SLUICE_PICTURES) await shoot(page, path.join(process.env.SLUICE_PICTURES, name));
}

let shared;

/** Starts the cluster and the browser when they are first asked for. */
export function setUp() {
  return shared ??= Cluster.start().then(async (cluster) => ({
    cluster,
    browser: await launch(), // only now: after a failed start nothing would close it, and the run would hang
    /** A tab at a hash, logged in as `user` (null: nobody) on `node`, or at another `url` without a login. Further options: theme, width, height. */
    async open(hash = '', { user = 'admin', node = 'n1', url: other, ...options } = {}) {
      const { browser } = await shared;
      if (other) return openTab(browser, other + hash, options);
      const { url } = cluster.node(node);
      return openTab(browser, `${url}/${hash}`, { session: user && await logIn(url, user), ...options });
    },
  }));
}

async function logIn(url, user) {
  const response = await fetch(`${url}/api/v1/login`, {
    method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify({ user, password: passwords[user] }),
  });
  assert.equal(response.status, 200, `log in as ${user}`);
  return (await response.json()).session;
}

let registered = false;

/**
 * A test that gets {cluster, open}. It fails too if one of its tabs had a problem (see openTab), and then leaves
 * screenshots. Nodes that it killed are started again.
 */
export function scenario(name, body) {
  if (!registered) after(tearDown);
  registered = true;
  test(name, { timeout: 240_000 }, async (t) => {
    const { cluster, open } = await setUp();
    const tabs = [];
    try {
      await body({ t, cluster, open: async (...args) => tabs[tabs.push(await open(...args)) - 1] });
      assert.deepEqual(tabs.flatMap((page) => page.problems()), []);
    } catch (error) {
      for (const page of tabs) await report(t, page);
      throw error;
    } finally {
      await Promise.all(tabs.map((page) => page.context().close()));
      await Promise.all(cluster.nodes.map((n) => cluster.restart(n.name)));
    }
  });
}

async function report(t, page) {
  const file = path.join(fs.mkdtempSync(path.join(os.tmpdir(), 'sluice-failed-')), 'page.png');
  await page.screenshot({ path: file, fullPage: true }).then(() => t.diagnostic(`screenshot: ${file}`), () => {});
  for (const problem of page.problems()) t.diagnostic(problem);
}

async function tearDown() {
  const running = await shared?.catch(() => {});
  await running?.browser.close();
  stopAll();
}
