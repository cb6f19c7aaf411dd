import assert from 'node:assert/strict';
import { checkAccessibility, eventually, scenario } from './harness.js';

scenario('an actor of another node is found, killed and restarted', async ({ cluster, open }) => {
  const path = 'broker/partition/orders-2';
  const page = await open('#/actors');
  await page.getByRole('link', { name: 'publish', exact: true }).waitFor();
  await page.getByRole('navigation', { name: 'Node' }).getByRole('link', { name: 'n2' }).click();
  await page.getByText('on n2', { exact: true }).waitFor();
  await page.getByRole('button', { name: 'Actors in broker/partition', exact: true }).click();
  await page.getByRole('button', { name: 'Actors in broker/partition/orders-*' }).click();
  await page.getByRole('link', { name: 'orders-2', exact: true }).click();

  await page.getByRole('button', { name: 'Kill' }).click();
  await page.getByRole('dialog', { name: `Kill ${path} on n2` }).getByRole('button', { name: 'Kill', exact: true }).click();
  await page.locator('.notice').getByText('killed on purpose').waitFor();
  await page.locator('.facts').getByText('running').waitFor();
  await eventually('the tree counts the restart', async () => await page.locator('tr.selected .actors-restarts').innerText() === '1');
  assert.equal((await cluster.api(`/api/v1/actor?path=${path}`)).restarts, 0, 'the replica on n1 was left alone');
  await checkAccessibility(page);

  await page.getByLabel('Failed only').check();
  await page.getByRole('link', { name: path }).waitFor();
});

scenario('a reader sees the actors of another node, and may not kill them', async ({ cluster, open }) => {
  const page = await open('#/actors?node=n2&path=broker/partition/orders-0', { user: 'reader' });
  await page.locator('tr.selected').getByText('orders-0').waitFor();
  assert.equal(await page.getByRole('button', { name: 'Kill' }).getAttribute('aria-disabled'), 'true');
  await assert.rejects(cluster.api('/api/v1/actor/kill?node=n2', { name: 'broker/partition/orders-0' }, 'reader'), { status: 403 });
});
