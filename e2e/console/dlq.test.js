import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { checkAccessibility, eventually, keepPicture, scenario } from './harness.js';

const intake = (dir) => `version: 1
agents:
  intake:
    placement: node=n2
    sources:
      files: {type: spooldir, spoolDir: ${dir}/in, fileHeader: true, interceptors: check, interceptors.check.type: json, channels: [buffer]}
    channels:
      buffer: {type: memory}
    sinks:
      archive: {type: file_roll, channel: buffer, sink.directory: ${dir}/out}
`;

scenario('a dead letter on another node is repaired, redriven and delivered', async ({ cluster, open }) => {
  const dir = path.join(cluster.dir, 'intake'), out = path.join(dir, 'out');
  for (const name of ['in', 'out']) fs.mkdirSync(path.join(dir, name), { recursive: true });
  fs.writeFileSync(path.join(dir, 'in', 'orders.log'), '{"order":1}\n{"order":2\n<img src=x onerror=alert(1)>\n');
  const delivered = () => fs.readdirSync(out).map((file) => fs.readFileSync(path.join(out, file), 'utf8')).join('');
  await cluster.sluice('deploy', cluster.file('intake.yaml', intake(dir)));

  const page = await open('#/dead-letters');
  await page.getByRole('link', { name: 'intake/files.source' }).click();
  await page.getByText('<img src=x onerror=alert(1)>').waitFor();
  await checkAccessibility(page);

  const reader = await open('#/dead-letters/n2/intake/files.source', { user: 'reader' });
  await reader.getByText('Letters are for admins').waitFor();
  await assert.rejects(cluster.api('/api/v1/dlq/letters?node=n2&queue=intake/files.source', undefined, 'reader'), { status: 403 });
  await reader.close();

  await page.getByRole('searchbox', { name: 'Filter' }).fill('body contains "order"');
  await page.keyboard.press('Enter');
  await page.getByText('<img src=x').waitFor({ state: 'detached' });
  await page.getByRole('link', { name: /^Letter / }).click();
  await page.getByRole('button', { name: 'Edit' }).click();
  await page.getByRole('textbox', { name: 'Body' }).fill('{"order":2}');
  await page.getByRole('button', { name: 'Save' }).click();
  await page.getByRole('group', { name: 'Body', exact: true }).getByText('"order": 2').waitFor();
  await page.getByRole('dialog', { name: /^Letter/ }).getByRole('button', { name: 'Redrive', exact: true }).click();
  await page.getByRole('dialog', { name: 'Redrive 1 letter' }).getByRole('button', { name: 'Redrive', exact: true }).click();
  await page.getByText('Redrove 1 letter').waitFor();
  assert.equal(delivered(), '{"order":1}\n{"order":2}\n');

  await page.getByRole('searchbox', { name: 'Filter' }).fill('');
  await page.keyboard.press('Enter');
  await page.getByRole('checkbox').check();
  await page.getByRole('button', { name: 'Purge 1 selected' }).click();
  await page.getByRole('button', { name: 'Purge', exact: true }).click();
  await page.getByText('The queue is empty').waitFor();
  await eventually('the ledger balances', async () => {
    const { ledger } = (await cluster.api('/api/v1/status?node=n2')).agents.find((a) => a.name === 'intake');
    return ledger.unaccounted === 0 && ledger.delivered === 2;
  });
  await cluster.sluice('undeploy', 'intake');
});

scenario('lines that do not parse are a warning, and their letters are withheld until asked for', async ({ cluster, open }) => {
  const dir = path.join(cluster.dir, 'unparsed');
  for (const name of ['in', 'out']) fs.mkdirSync(path.join(dir, name), { recursive: true });
  const interceptors = 'interceptors: {fields: {type: parse, format: nginx, onInvalid: deadletter}, mask: {type: redact, fields: [token]}}';
  const topology = intake(dir).replace('intake:', 'unparsed:').replace('interceptors: check, interceptors.check.type: json', interceptors);
  await cluster.sluice('deploy', cluster.file('unparsed.yaml', topology));
  fs.writeFileSync(path.join(dir, 'app.log'), 'token=hunter1\ntoken=hunter2\ntoken=hunter3\n');
  fs.renameSync(path.join(dir, 'app.log'), path.join(dir, 'in', 'app.log'));

  const overview = await open('#/');
  await overview.getByText('interceptor fields cannot parse 100 %').first().waitFor();
  await keepPicture(overview, 'unparsed');

  const page = await open('#/dead-letters/n2/unparsed/files.source');
  await page.getByRole('link', { name: /^Letter / }).first().click();
  await page.getByRole('button', { name: 'Show the event' }).waitFor();
  assert.equal(await page.getByText('hunter').count(), 0);
  await keepPicture(page, 'withheld');
  await page.getByRole('button', { name: 'Show the event' }).click();
  await page.getByText('token=hunter1').waitFor();
  await cluster.sluice('dlq', 'purge', 'unparsed/files.source', '--yes');
  await cluster.sluice('undeploy', 'unparsed');
});
