import assert from 'node:assert/strict';
import { freePort } from './cluster.js';
import { checkAccessibility, eventually, scenario } from './harness.js';

const moving = (from, to) => ({ name: new RegExp(`^${from} to ${to}: [1-9]`) });

scenario('the flow shows every hop from the log to the group, and the events on an edge', async ({ open }) => {
  const page = await open('#/flow?q=billing', { node: 'n2' }); // the agent runs on n1
  const hops = ['source tail', 'channel disk', 'sink publish', 'topic orders', 'group billing'];
  for (let i = 1; i < hops.length; i++) await page.getByRole('button', moving(hops[i - 1], hops[i])).waitFor();
  await page.getByText('0 unaccounted').waitFor();
  assert.equal(await page.getByRole('link', { name: /^topic orders/ }).locator('.flow-lane').count(), 6);

  const edge = page.getByRole('button', moving('source tail', 'channel disk'));
  await edge.focus();
  const before = await page.getByRole('region', { name: 'Ledger' }).innerText();
  await eventually('a refresh', async () => (await page.getByRole('region', { name: 'Ledger' }).innerText()) !== before);
  await page.keyboard.press('Enter'); // the focus has stayed
  await page.getByRole('dialog').getByText('"customer"').first().waitFor();
  await page.reload(); // the link holds the open drawer
  await page.getByRole('dialog', { name: /shop\/source\/tail/ }).waitFor();
  await page.keyboard.press('Escape');
  await page.waitForURL(/#\/flow\?q=billing$/);

  await page.getByRole('button', moving('topic orders', 'group billing')).click();
  await page.getByRole('dialog').getByText('"customer"').first().waitFor();
  await page.keyboard.press('Escape');

  await page.setViewportSize({ width: 390, height: 800 });
  await page.getByText('topic · 6 × 3').waitFor();
  await page.getByRole('button', moving('sink publish', 'topic orders')).waitFor();
});

scenario('a failing sink stands out with its reason, behind a Kafka source that loops back', async ({ cluster, open }) => {
  await Promise.all([
    cluster.sluice('acl', 'allow', 'User:agent-relay', 'read', '--topic', 'orders'),
    cluster.sluice('acl', 'allow', 'User:agent-relay', 'read', '--group', 'relay'),
  ]);
  await cluster.sluice('deploy', '--no-wait', cluster.file('relay.yaml', `version: 1
agents:
  relay:
    sources:
      in: {type: kafka, channels: [queue], kafka: {bootstrap.servers: "this-node:9092", topics: orders, consumer.group.id: relay}}
    channels:
      queue: {type: file, capacity: 100000}
    sinks:
      away: {type: avro, channel: queue, hostname: 127.0.0.1, port: ${await freePort()}}
`));
  try {
    const page = await open('#/flow?q=relay');
    await page.getByRole('link', { name: /^sink away.*connection refused/ }).waitFor();
    await page.getByRole('region', { name: 'Needs attention' }).getByText(/relay sink away.*connection refused/).waitFor();
    await page.getByRole('button', { name: /^group relay to source in:/ }).waitFor();
    await checkAccessibility(page);
  } finally {
    await cluster.sluice('undeploy', 'relay');
  }
});

scenario('of many topics the flow shows the busy ones, and the filter finds the others', async ({ cluster, open }) => {
  const names = Array.from({ length: 14 }, (_, i) => `archive-${i + 10}`);
  await cluster.sluice('topic', 'create', ...names, '--partitions', '1', '--replicas', '1');
  const page = await open('#/flow');
  await page.getByText(/\d+ more topics/).waitFor();
  await page.getByRole('link', { name: /^topic orders/ }).waitFor();
  assert.equal(await page.locator('[data-category=topic]').count(), 10);
  await page.getByRole('searchbox').fill('archive-23');
  await page.getByRole('link', { name: /^topic archive-23/ }).waitFor();
  assert.equal(await page.locator('.flow-card').count(), 1);
  await cluster.sluice('topic', 'delete', ...names, '--yes');
});

scenario('many agents take a line each with the failing one first, and can be grouped, focused on and sorted', async ({ cluster, open }) => {
  const agent = (i, sink) => `  many-${i}:
    sources: {in: {type: seq, totalEvents: ${i + 1}, channels: [queue]}}
    channels: {queue: {type: file}}
    sinks: {out: {channel: queue, ${sink}}}\n`;
  const agents = [...Array.from({ length: 11 }, (_, i) => agent(i, 'type: "null"')), agent(99, `type: avro, hostname: 127.0.0.1, port: ${await freePort()}`)];
  await cluster.sluice('deploy', '--no-wait', cluster.file('many.yaml', `version: 1\nagents:\n${agents.join('')}`));
  try {
    const page = await open('#/flow?q=many'), rows = page.locator('[data-category=agent]');
    await eventually('twelve lines, the failing one first', async () => await rows.count() === 12 && /^agent many-99.*refused/.test(await rows.first().textContent()));
    assert.ok((await page.locator('.flow-picture').boundingBox()).height < 12 * 35);
    await checkAccessibility(page);
    await page.getByLabel('Group by').selectOption('Topology');
    await page.getByRole('link', { name: /^topology many, 12 agents/ }).waitFor();

    await page.getByRole('button', { name: 'Table' }).click();
    const first = page.getByRole('table', { name: 'Flow' }).getByRole('row').nth(1);
    await first.getByRole('link', { name: 'many-99/out', exact: true }).waitFor();
    await page.getByRole('button', { name: 'Backlog' }).click();
    await first.getByRole('link', { name: 'many-99/queue', exact: true }).waitFor();

    await page.go('#/flow?view=table&offset=50');
    await page.getByRole('searchbox').fill('many-3');
    await first.getByRole('link', { name: 'many-3/in', exact: true }).waitFor();

    await page.go('#/flow');
    await page.getByRole('link', { name: /^agent shop/ }).locator('.flow-name').click();
    await page.getByRole('button', moving('source tail', 'channel disk')).waitFor();
    await page.getByRole('link', { name: /^group billing/ }).waitFor();
    assert.equal(await page.locator('[data-category=source]').count(), 1);
  } finally {
    await cluster.sluice('undeploy', 'many');
  }
});

scenario('silent hosts put their agent first in the table, and those that are not named lead to Hosts', async ({ open }) => {
  const page = await open('#/flow?view=table&q=shop');
  await page.route('**/api/v1/overview?*', async (route) => { // a real host takes a minute to count as silent
    const json = await (await route.fetch()).json();
    Object.assign(json.agents.find((a) => a.name === 'shop'), { health: 'error', reason: 'web-7: not heard from for 1m2s', hosts: 20, failingHosts: 1 });
    json.failures = [{ health: 'error', subject: 'cluster', reason: '9 more hosts need attention; see sluice fleet list' }];
    await route.fulfill({ json });
  });
  await page.getByRole('table', { name: 'Flow' }).getByRole('row').nth(1).filter({ hasText: /^shopagent.*19\/20 hosts.*web-7: not heard from/ }).waitFor();
  await page.getByRole('region', { name: 'Needs attention' }).getByRole('link', { name: 'hosts' }).click();
  await page.waitForURL(/#\/hosts\?only=failing$/);
  await page.unrouteAll({ behavior: 'ignoreErrors' });
});
