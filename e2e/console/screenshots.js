// Takes screenshots in both themes and at both widths:
//
//   node screenshots.js [--url URL] [--out DIR] [--wait MS] [HASH...]
//
// Without --url it starts the tests' cluster, and without a HASH such as '#/topics/orders' it takes every page.
import fs from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { pages } from '../../runtime/internal/adminserver/internal/console/static/pages.js';
import { launch, loaded, openTab, shoot } from './browser.js';
import { setUp } from './harness.js';

const { values: { url, out, wait }, positionals } = parseArgs({
  allowPositionals: true,
  options: { url: { type: 'string' }, out: { type: 'string', default: 'screenshots' }, wait: { type: 'string', default: '1500' } },
});
const hashes = positionals.length ? positionals : [...pages.map((p) => `#/${p.name}`), '#/topics/orders', '#/groups/billing'];

const { browser, open } = url ? { browser: await launch() } : await setUp();
fs.mkdirSync(out, { recursive: true });
for (const hash of hashes) {
  const page = await (url ? openTab(browser, new URL(hash, url).href) : open(hash));
  await loaded(page);
  await page.waitForTimeout(Number(wait)); // rates need a second sample
  console.log(await shoot(page, path.join(out, hash.replace(/\W+/g, '-').replace(/^-|-$/g, '') || 'home')));
  for (const problem of page.problems()) console.error(problem);
  await page.context().close();
}
await browser.close();
process.exit();
