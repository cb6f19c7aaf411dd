// Makes the tutorial's pictures. It runs the page's own blocks, and at each picture shoots the console link before it.
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { once } from 'node:events';
import { launch, loaded, openTab } from './browser.js';
import { binary, eventually, root, scratch, start } from './cluster.js';

const tutorial = path.join(root, 'docs/start/tutorial.md');
const step = /(?<!not run.*\n)^```(?<language>sh|yaml)\n(?<text>[^]*?)^```$|\]\((?<link>http:\/\/127[^)]+)\)|\]\((?<picture>[^)]+\.png)\)/gm;

// The page's commands use the default ports, and must not reach a node that runs there already.
for (const port of [8484, 9092]) {
  const server = net.createServer().listen(port, '127.0.0.1');
  await once(server, 'listening');
  await once(server.close(), 'close');
}

const dir = scratch();
fs.symlinkSync(await binary(), path.join(dir, 'sluice'));
const env = { PATH: `${dir}:${process.env.PATH}`, HOME: dir };
const shell = start('bash', ['-e'], { cwd: dir, env, detached: true, stdio: ['pipe', 'inherit', 'inherit'] });
process.prependListener('exit', () => process.kill(-shell.pid, 'SIGKILL')); // the node too

/**
 * Runs commands in the page's one shell, and waits for them.
 * @param {string} commands
 */
async function run(commands) {
  const done = path.join(dir, 'done');
  shell.stdin.write(`{\n${commands}} < /dev/null\ntouch done\n`);
  await eventually(commands, () => fs.existsSync(done), 120_000);
  fs.rmSync(done);
}

const browser = await launch();
let url;
for (const { groups: { language, text, link, picture } } of fs.readFileSync(tutorial, 'utf8').matchAll(step)) {
  if (language === 'sh') await run(text);
  if (language === 'yaml') fs.writeFileSync(path.join(dir, text.match(/^# (.*)/)[1]), text);
  url = link ?? url;
  if (picture) {
    const page = await openTab(browser, url, { width: 1280, height: 455 });
    await loaded(page);
    await page.waitForTimeout(3000); // for the rates
    const fullPage = await page.evaluate(() => document.body.scrollHeight < 800); // not a long list
    await page.screenshot({ path: path.resolve(path.dirname(tutorial), picture), fullPage });
    await page.close();
  }
}
await browser.close();
process.exit();
