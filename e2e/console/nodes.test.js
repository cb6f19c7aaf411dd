import assert from 'node:assert/strict';
import { checkAccessibility, eventually, keepPicture, scenario } from './harness.js';

const nodeRow = (page, name) => page.getByRole('table', { name: 'Nodes' }).getByRole('row').filter({ has: page.getByRole('link', { name, exact: true }) });
const leaders = async (page, name) => Number(await nodeRow(page, name).locator('.nodes-leaders').innerText());
const figure = async (page, label) => Number(await page.locator('.stats > div').filter({ has: page.getByText(label, { exact: true }) }).locator('dd').innerText());

scenario('a killed node shows as down, and its leadership moves to the others', async ({ cluster, open }) => {
  const page = await open('#/nodes');
  await page.getByText('3 of 3').waitFor();
  const victim = await eventually('a node other than n1 leads a partition', async () =>
    (await leaders(page, 'n3') > 0 && 'n3') || (await leaders(page, 'n2') > 0 && 'n2'));
  const others = ['n1', victim === 'n3' ? 'n2' : 'n3'], partitions = await figure(page, 'Partitions');
  await nodeRow(page, victim).getByText(/free$/).waitFor(); // only the node itself knows its disk

  await cluster.kill(victim);
  await nodeRow(page, victim).getByText('down', { exact: true }).waitFor();
  await page.getByRole('alert').getByText(`node ${victim} is down`).waitFor();
  await eventually('the others lead every partition', async () =>
    await leaders(page, victim) === 0 && await leaders(page, others[0]) + await leaders(page, others[1]) === partitions);
  await page.getByText(/under-replicated, in .*orders/).waitFor();
  await checkAccessibility(page);

  await cluster.restart(victim);
  await page.getByText('3 of 3').waitFor();
  await eventually('the node has caught up', async () => await figure(page, 'Under-replicated') === 0);
  assert.equal(await figure(page, 'Without leader'), 0);
});

scenario('a node shows each of its disks', async ({ cluster, open }) => {
  const page = await open('#/nodes/n2');
  const disks = page.getByRole('table', { name: 'Disks' }), dir = `${cluster.node('n2').data}-disk`;
  await disks.getByText('main', { exact: true }).waitFor();
  await cluster.sluice('disk', 'drain', dir, '--node', 'n2');
  await disks.getByRole('row').filter({ hasText: dir }).getByText('drained').waitFor();
  await checkAccessibility(page);
  await keepPicture(page, 'node-disks');
  await cluster.sluice('disk', 'drain', dir, '--node', 'n2', '--undo');
});
