import assert from 'node:assert/strict';
import fs from 'node:fs';
import { passwords } from './cluster.js';
import { checkAccessibility, eventually, scenario } from './harness.js';

const payment = (more) => `syntax = "proto3"; message Payment { int64 cents = 1; string payer = 2; ${more} }`;

scenario('a Protobuf record is found by one of its fields, and versions are compared', async ({ cluster, open }) => {
  await cluster.sluice('topic', 'create', 'typed', '--partitions', '1');
  for (const more of ['', 'string memo = 3;']) await cluster.sluice('schema', 'register', 'typed-value', cluster.file('payment.proto', payment(more)));
  const lines = Array.from({ length: 200 }, (_, n) => `{"cents":${n},"payer":"p${n}"}\n`);
  await cluster.sluice('topic', 'produce', 'typed', '--schema', 'typed-value@1', { input: lines.join('') });

  const page = await open('#/topics/typed?from=newest'), dialog = page.getByRole('dialog');
  await page.getByRole('button', { name: /^Produce/ }).click();
  await dialog.getByLabel('Value', { exact: true }).fill('{"cents": 123, "memo": "by hand"}');
  await dialog.getByLabel('Value format').selectOption('schema');
  await dialog.getByRole('button', { name: 'Produce' }).click();
  await page.getByText('at offset 200').waitFor();
  await page.getByLabel('Filter', { exact: true }).fill('json.cents == 123');
  await page.keyboard.press('Enter');
  await page.getByText('2 matches in 201 offsets').waitFor();
  await page.locator('.records-row').filter({ hasText: '"payer":"p123"' }).click();
  await dialog.getByText('Decoded with schema').waitFor();

  const schemas = await open('#/schemas');
  await schemas.getByRole('link', { name: 'typed-value' }).click();
  await schemas.locator('.added').getByText('string memo = 3;').waitFor();
  await checkAccessibility(schemas);
  await schemas.getByLabel('Version').selectOption('1');
  await schemas.locator('.added').waitFor({ state: 'detached' });
});

scenario('the registry goes by the users and ACLs of the cluster', async ({ cluster }) => {
  const ask = async (user, method, route, body) => {
    const headers = user ? { authorization: `Basic ${btoa(`${user}:${passwords[user]}`)}` } : {};
    return (await fetch(`http://${cluster.nodes[1].registry}${route}`, { method, headers, body: JSON.stringify(body) })).json();
  };
  const allowed = await ask('admin', 'POST', '/subjects/orders-key/versions', { schema: '"string"' });
  const hidden = await ask('admin', 'POST', '/subjects/payroll-key/versions', { schema: '"long"' });
  assert.deepEqual(await ask('reader', 'GET', '/subjects'), ['orders-key']);
  assert.equal((await ask('reader', 'GET', `/schemas/ids/${allowed.id}`)).schema, '"string"');
  for (const user of ['', 'stranger']) assert.equal((await ask(user, 'GET', '/subjects')).error_code, 401);
  for (const request of [
    ['GET', `/schemas/ids/${hidden.id}`], ['GET', `/schemas/guids/${hidden.guid}`], ['DELETE', '/subjects/orders-key'],
    ['POST', '/subjects/orders-key/versions', { schema: '"bytes"' }], ['PUT', '/config', { compatibility: 'NONE' }],
  ]) assert.equal((await ask('reader', ...request)).error_code, 40301, request[1]);
  await eventually('the change and a denial are audited', () => {
    const log = fs.readFileSync(`${cluster.nodes[1].data}/audit/audit.log`, 'utf8');
    return /User:admin.*Subject:payroll-key/.test(log) && /denial.*User:reader.*"registry"/.test(log);
  });
});
