import assert from 'node:assert/strict';
import { checkAccessibility, loaded, scenario } from './harness.js';

const bannerOf = (page) => page.getByRole('region', { name: 'Injected faults' });
const inject = (cluster, fault) => cluster.api('/api/v1/chaos/inject', { for: '5m', ...fault });

scenario('an injected fault shows on every page of every node until an admin heals it', async ({ t, cluster, open }) => {
  t.after(() => cluster.api('/api/v1/chaos/heal', {}));
  const reader = await open('#/flow', { user: 'reader', node: 'n3' });
  reader.allow(/403.*users/); // the Access page
  await inject(cluster, { kind: 'slow-disk', delay: '5ms', nodes: ['n2'] });
  await inject(cluster, { kind: 'pause-actor', actor: 'agent/shop' });

  const links = reader.getByRole('navigation', { name: 'Pages' }).getByRole('link');
  await bannerOf(reader).getByText('2 injected faults').waitFor();
  for (const link of await links.all()) {
    await link.click();
    await bannerOf(reader).getByRole('listitem').filter({ hasText: /slow-disk 5ms on n2\s*\d min left/ }).waitFor();
  }
  await bannerOf(reader).getByText('pause-actor agent/shop on n1').waitFor();
  assert.ok(await bannerOf(reader).getByRole('button', { name: 'Heal all' }).isDisabled());

  const admin = await open('#/nodes');
  await bannerOf(admin).waitFor();
  await loaded(admin);
  assert.equal(await admin.getByText('slow-disk').count(), 1, 'the page does not repeat the banner');
  await checkAccessibility(admin);
  await admin.getByRole('button', { name: 'Heal pause-actor agent/shop' }).click();
  await bannerOf(reader).getByText('1 injected fault', { exact: true }).waitFor();
  assert.deepEqual((await cluster.api('/api/v1/chaos')).faults.map((a) => a.fault.kind), ['slow-disk']);

  for (const node of ['n1', 'n2', 'n3']) await inject(cluster, { kind: 'shift-clock', offset: '1s', nodes: [node] });
  await admin.getByRole('button', { name: 'Show 1 more' }).click();
  await bannerOf(admin).getByText('shift-clock by 1s on n3').waitFor();
  await admin.getByRole('button', { name: 'Heal all' }).click();
  await bannerOf(admin).waitFor({ state: 'hidden' });
  assert.deepEqual((await cluster.api('/api/v1/chaos')).faults, []);
});

scenario('the banner counts down, and goes when the fault has healed by itself', async ({ cluster, open }) => {
  const page = await open('#/nodes');
  await page.getByRole('heading', { level: 1 }).waitFor();
  await inject(cluster, { kind: 'slow-disk', delay: '1ms', nodes: ['n1'], for: '8s' });
  await bannerOf(page).getByText(/^[123] s left$/).waitFor();
  await bannerOf(page).waitFor({ state: 'hidden' });
});
