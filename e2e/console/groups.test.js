import assert from 'node:assert/strict';
import { checkAccessibility, eventually, scenario } from './harness.js';

scenario('a group is reset to exactly what the preview showed', async ({ cluster, open }) => {
  const name = '<b>ledger</b>/eu';
  await cluster.sluice('topic', 'create', 'receipts', '--partitions', '1', '--replicas', '3');
  await cluster.sluice('topic', 'produce', 'receipts', { input: 'receipt\n'.repeat(30) });
  await cluster.sluice('group', 'seek', name, '--topic', 'receipts', '--to', '20');
  const committed = async () => JSON.parse(await cluster.sluice('group', 'describe', name, '-o', 'json'))[0].partitions[0].committed;

  const page = await open('#/groups?only=lagging', { node: 'n2' });
  await page.getByRole('link', { name }).click();
  await page.getByRole('row', { name: /^receipts 0 20 30 10 / }).waitFor();
  await page.getByRole('button', { name: 'Reset offsets' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Reset to').selectOption('shift');
  await dialog.getByLabel('Records').fill('-5');
  await page.keyboard.press('Enter');
  await dialog.getByText('The group will read 5 records again.').waitFor();

  await dialog.getByLabel('Reset to').selectOption('latest');
  assert.ok(await dialog.getByRole('button', { name: 'Apply' }).isDisabled(), 'a changed form needs a new preview');
  await dialog.getByRole('button', { name: 'Preview' }).click();
  await dialog.getByRole('row', { name: 'receipts-0 20 30 +10 0' }).waitFor();
  await checkAccessibility(page);
  assert.equal(await committed(), 20);

  await cluster.sluice('topic', 'produce', 'receipts', { input: 'after the preview\n' });
  await dialog.getByRole('button', { name: 'Apply' }).click();
  await page.getByRole('row', { name: /^receipts 0 30 31 1 / }).waitFor();
  assert.equal(await committed(), 30);

  page.allow(/404/); // a poll may be under way
  await page.getByRole('button', { name: 'Delete' }).click();
  await dialog.getByRole('button', { name: 'Delete group' }).click();
  await page.getByRole('link', { name: 'billing' }).waitFor();
  assert.equal(await page.getByRole('link', { name }).count(), 0);
});

scenario('any node shows a running group with its lag history, and refuses to reset it', async ({ cluster, open }) => {
  await eventually('a lag sample', async () => (await cluster.api('/api/v1/group/lag?name=billing')).samples.length);
  const page = await open('#/groups/billing?tab=members', { node: 'n3' });
  await page.getByRole('img', { name: /^Lag in records: Lag \d/ }).waitFor();
  await page.getByRole('cell', { name: 'orders 0–5' }).waitFor();
  await checkAccessibility(page);
  await page.getByRole('button', { name: 'Reset offsets' }).click({ force: true });
  await page.getByText('The group has 1 member. Stop its consumers first.').waitFor();
});
