import assert from 'node:assert/strict';
import { checkAccessibility, eventually, scenario } from './harness.js';

const edge = { name: /^channel disk to sink publish/ };

scenario('the tap on an edge finds one event by a filter, and shows it as text', async ({ cluster, open }) => {
  const page = await open('#/flow?q=shop', { node: 'n3' }); // the agent runs on n1
  page.allow(/400.*\/tap\/open/);
  await page.getByRole('button', edge).click();
  const drawer = page.getByRole('dialog'), events = drawer.getByRole('listitem');
  await events.getByText('"customer"').first().waitFor();

  const filter = drawer.getByLabel('Filter', { exact: true });
  await filter.fill('json.note == needle');
  await filter.press('Enter');
  await drawer.getByRole('alert').getByText('at character 14').waitFor();

  await filter.fill('json.note != nil');
  await filter.press('Enter');
  await drawer.getByText('No event has matched yet').waitFor();
  const markup = JSON.stringify({ note: '<img src=x onerror=alert(1)>' });
  cluster.append(markup);
  await events.getByText(markup).waitFor();
  assert.equal(await events.count(), 1);

  await drawer.getByRole('button', { name: 'Pause' }).click();
  const [passed, shown, unexamined, unmatched] = (await drawer.getByRole('definition').allInnerTexts()).map((n) => Number(n.replaceAll(',', '')));
  assert.deepEqual([shown, unexamined, unmatched], [1, 0, passed - 1]);
  await checkAccessibility(page);

  const [opened] = await Promise.all([page.waitForResponse(/tap\/open/).then((r) => r.json()), drawer.getByRole('button', { name: 'Resume' }).click()]);
  await page.keyboard.press('Escape');
  await eventually('the tap is closed', () => cluster.api(`/api/v1/tap/events?id=${opened.id}`).then(() => false, (error) => error.status === 404));
});

scenario('a reader cannot tap', async ({ cluster, open }) => {
  const page = await open('#/flow?q=shop', { user: 'reader' });
  await page.getByRole('button', edge).click();
  await page.getByText('Only admins can see events').waitFor();
  await assert.rejects(cluster.api('/api/v1/tap/open', { component: 'publish' }, 'reader'), { status: 403 });
});
