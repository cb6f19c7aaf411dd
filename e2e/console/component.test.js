import assert from 'node:assert/strict';
import { freePort } from './cluster.js';
import { checkAccessibility, eventually, full, scenario } from './harness.js';

/** A component is not found while its node is late with a report. */
const late = /404.*component\?/;

async function press(page, label) {
  await page.getByRole('main').getByRole('button', { name: label }).click();
  await page.getByRole('dialog').getByRole('button', { name: label }).click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
}

/** Waits for a graph whose peak is above zero. A sample is taken every 15 s. */
const graph = (page, title) => page.getByRole('img', { name: new RegExp(`^${title}: .*at most (0\\.)?[1-9]`) }).waitFor({ timeout: 90_000 });

scenario('a failing sink has a page with masked settings, its log and its errors, and its source shows as blocked', async ({ cluster, open }) => {
  await cluster.sluice('deploy', '--no-wait', cluster.file('jam.yaml', `version: 1
agents:
  jam:
    placement: every
    sources:
      numbers: {type: seq, batchSize: 10, channels: [queue]}
    channels:
      queue: {type: file, capacity: 100, transactionCapacity: 100}
    sinks:
      away: {type: avro, channel: queue, hostname: 127.0.0.1, port: ${await freePort()}, truststore-password: hunter22}
`));
  try {
    const page = await open('#/flow?q=jam');
    page.allow(late);
    await page.getByRole('link', { name: /^source numbers, blocked.*on 3 of 3: blocked: channel queue is full/ }).waitFor();
    await page.getByRole('link', { name: 'jam sink away on n1 and 2 more' }).waitFor();
    await eventually('top begins with the sink, once', async () =>
      /COMPONENT.*\njam\/sink\/away +×3 +avro +BACKOFF \(3\)[^]*jam\/source\/numbers .*BLOCKED/.test(await cluster.sluice('top', 'flows', '--count', '1')));
    await page.getByLabel('Group by').selectOption('Node');
    await eventually('a card for each node', async () => await page.getByRole('link', { name: /^sink away/ }).count() === 3);
    await page.goBack();

    await page.getByRole('link', { name: /^sink away.*on 3 of 3/ }).click();
    await page.getByText('failing on 3 of 3').waitFor();
    await page.getByRole('list', { name: /^Log/ }).getByText(/connection refused/).first().waitFor();
    assert.equal(await page.locator('dt:text-is("truststore-password") + dd').innerText(), '***');
    assert.doesNotMatch(await page.content(), /hunter22/);
    if (full) await graph(page, 'Errors');
    await checkAccessibility(page);

    await page.getByRole('table', { name: 'Instances' }).getByRole('link', { name: 'n2' }).click();
    await page.getByRole('heading', { name: 'Log on n2', exact: true }).waitFor();
    await press(page, 'Pause');
    await page.getByRole('link', { name: 'sink away' }).click();
    await page.getByRole('row', { name: /^n2 paused paused by User:admin/ }).waitFor();
    await page.getByRole('row', { name: /^n3 failing/ }).waitFor();
    await page.getByRole('link', { name: 'Definition' }).click();
    await page.getByText('truststore-password: ***').waitFor();
  } finally {
    await cluster.sluice('undeploy', 'jam');
  }
});

scenario('a paused source tells its senders to retry, until it is resumed', async ({ cluster, open }) => {
  const port = await freePort();
  await cluster.sluice('deploy', cluster.file('inbox.yaml', `version: 1
agents:
  inbox:
    placement: node=n2
    sources:
      web: {type: http, bind: 127.0.0.1, port: ${port}, channels: [queue]}
      udp: {type: syslogudp, host: 127.0.0.1, port: ${port}, channels: [queue]}
    channels:
      queue: {type: memory}
    sinks:
      drop: {type: "null", channel: queue}
`));
  const send = async () => (await fetch(`http://127.0.0.1:${port}`, { method: 'POST', body: '[{"headers":{},"body":"hello"}]' })).status;
  try {
    const page = await open('#/flow/inbox/inbox/source/web');
    page.allow(late);
    await press(page, 'Pause');
    await page.getByRole('list', { name: /^Log/ }).getByText('source paused').waitFor();
    assert.equal(await send(), 503);
    assert.match(await cluster.sluice('deploy', 'inbox.yaml', '-o', 'json'), /unchanged, and not running on n2: paused/);
    await press(page, 'Resume');
    await page.getByRole('button', { name: 'Tap' }).click();
    await page.getByRole('dialog').getByText('live').waitFor();
    assert.equal(await send(), 200);
    await page.getByRole('dialog').getByText('hello').waitFor();
    await page.keyboard.press('Escape');
    await page.getByRole('main').getByRole('link', { name: 'Dead letters' }).click();
    await page.getByText('No dead letters').waitFor();
    await assert.rejects(cluster.api('/api/v1/component/pause', { path: 'agent/inbox/source/web' }), { status: 404 }); // not on n1

    await page.go('#/flow/inbox/inbox/channel/queue');
    page.allow(/409/);
    await page.getByRole('button', { name: 'Pause' }).click();
    await page.getByRole('dialog').getByRole('button', { name: 'Pause' }).click();
    await page.getByText(/events could be lost.*source udp/).waitFor();
    await page.getByLabel('Accept that').check();
    await page.getByRole('dialog').getByRole('button', { name: 'Pause' }).click();
    await page.getByRole('button', { name: 'Resume' }).waitFor();
    await page.close();

    if (!full) return;
    await cluster.kill('n2', 'SIGTERM');
    await cluster.restart('n2');
    await eventually('the pause outlasts a restart', async () => (await cluster.api('/api/v1/component?node=n2&topology=inbox&path=agent/inbox/sink/drop')).sum.paused);
  } finally {
    await cluster.sluice('undeploy', 'inbox');
  }
});

scenario('a reader sees the last hour of a component, a topic and a node, but no settings', async ({ cluster, open }) => {
  const page = await open('#/flow/shop/shop/sink/publish', { user: 'reader', node: 'n3' });
  page.allow(late);
  await graph(page, 'Rate');
  assert.ok(await page.getByRole('button', { name: 'Pause' }).isDisabled());
  await assert.rejects(cluster.api('/api/v1/component/details?path=agent/shop/sink/publish', undefined, 'reader'), { status: 403 });
  await page.getByRole('link', { name: 'topic orders' }).click();
  await page.getByRole('link', { name: 'Last hour' }).click();
  await graph(page, 'Rate');
  await page.go('#/nodes');
  page.allow(/403.*disks/);
  await page.getByRole('link', { name: 'n1', exact: true }).click();
  await page.getByText('User:reader has no ACL to describe Cluster').waitFor();
  await graph(page, 'Rate');
  await graph(page, 'Disk');
});

scenario('a group with lag and no members is marked as stalled', async ({ cluster, open }) => {
  await cluster.sluice('group', 'seek', 'forgotten', '--topic', 'orders', '--to', '0');
  const page = await open('#/flow?focus=topic:orders');
  await page.locator('.flow-card.ok', { hasText: 'group billing' }).waitFor();
  await page.locator('.flow-card.warning', { hasText: 'group forgotten, stalled' }).click();
  await page.getByText('This group is stalled').waitFor();
  await page.go('#/groups');
  await page.getByRole('row', { name: /^forgotten Stalled/ }).waitFor();
  await cluster.sluice('group', 'delete', 'forgotten', '--yes');
});
