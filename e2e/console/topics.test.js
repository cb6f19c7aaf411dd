import assert from 'node:assert/strict';
import fs from 'node:fs';
import { checkAccessibility, eventually, scenario } from './harness.js';

const hostile = '=1+1<img src=x onerror="document.title=\'owned\'"><script>alert(1)</script>\u202e';

/** Clicks `control`, and returns the file that the browser saves. */
async function saved(page, control) {
  const [download] = await Promise.all([page.waitForEvent('download'), control.click()]);
  return fs.readFileSync(await download.path());
}

scenario('a message is found by filter, and hostile and large ones stay harmless', async ({ cluster, open }) => {
  await cluster.api('/api/v1/topic/create', { topic: 'haystack', partitions: 3, configs: { 'max.message.bytes': '12000000' } });
  const large = Buffer.alloc(10_000_000, Buffer.from([0xff, 0x00, 0x80]));
  await cluster.api('/api/v1/record/produce', { topic: 'haystack', key: { text: hostile }, value: { text: hostile }, headers: [{ key: hostile, value: { text: hostile } }] });
  await cluster.sluice('topic', 'produce', 'haystack', '--key', 'large', '--property', 'max.request.size=12000000', { input: large });
  const lines = Array.from({ length: 5000 }, (_, n) => `{"n":${n},"id":9007199254740993}\n`);
  await cluster.sluice('topic', 'produce', 'haystack', '--compression', 'zstd', { input: lines.join('') });

  const page = await open('#/topics/haystack?from=newest');
  const rows = page.locator('.records-row'), dialog = page.getByRole('dialog');
  const search = async (field, text) => {
    await page.getByLabel(field, { exact: true }).fill(text);
    await page.keyboard.press('Enter');
  };
  await page.getByText('50 records').waitFor();
  await search('Filter', 'json.n == 1234');
  await page.getByText('1 match in 5,002 offsets').waitFor();
  await rows.filter({ hasText: '"n":1234,' }).click();
  await dialog.getByText('"id": 9007199254740993').waitFor();
  await page.reload(); // the link holds the search and the open record
  await dialog.getByText('"n": 1234').waitFor();
  await page.keyboard.press('Escape');

  await search('Filter', 'key == "large"');
  await rows.filter({ hasText: 'ff 00 80 ff' }).click();
  await dialog.getByText('of 10,000,000 bytes').waitFor();
  assert.ok(large.equals(await saved(page, dialog.getByRole('button', { name: 'Download the value' }))));
  await page.keyboard.press('Escape');

  await page.getByLabel('Filter', { exact: true }).fill('');
  await search('Contains', 'ONERROR');
  await rows.filter({ hasText: '<img src=x' }).click();
  await dialog.getByRole('group', { name: 'Value', exact: true }).getByText('</script>\\u202e').waitFor();
  assert.equal(await page.locator('main img, dialog img, main script, dialog script').count(), 0);
  await page.keyboard.press('Escape');
  await checkAccessibility(page);
  await page.getByRole('button', { name: 'Export' }).click();
  await dialog.getByLabel('Format').selectOption('csv');
  assert.match(String(await saved(page, dialog.getByRole('button', { name: 'Export' }))), /^partition,.*\n.*Z,"'=1\+1<img.*\n$/);

  await cluster.sluice('acl', 'allow', 'reader', 'describe', '--topic', 'haystack');
  const reader = await open('#/topics/haystack', { user: 'reader' });
  reader.allow(/403/);
  await reader.getByText('do not allow User:reader to READ topic haystack').waitFor();
  assert.equal(await reader.getByRole('button', { name: 'Delete' }).getAttribute('aria-disabled'), 'true');
  await Promise.all([page.goto('about:blank'), reader.goto('about:blank')]);
  await cluster.api('/api/v1/topic/delete', { topic: 'haystack' });
});

scenario('a topic is created, tailed, scaled, configured and deleted', async ({ cluster, open }) => {
  const page = await open('#/topics');
  page.allow(/404/); // a poll may cross the deletion
  const dialog = page.getByRole('dialog'), rows = page.locator('.records-row');
  const submit = async (opener, fields, name = opener) => {
    await page.getByRole('button', { name: opener, exact: true }).first().click();
    for (const [label, text] of Object.entries(fields)) await dialog.getByLabel(label, { exact: true }).fill(text);
    await dialog.getByRole('button', { name, exact: true }).click();
    await dialog.waitFor({ state: 'detached' });
  };
  await submit('Create topic', { Name: 'returns', Partitions: '1', Replicas: '1' }, 'Create');
  await page.getByText(`kcat -b ${cluster.nodes[0].kafka} -P -t returns`).waitFor();
  await submit('Produce', { Key: 'k', Value: 'the first' });
  await rows.filter({ hasText: 'the first' }).waitFor();

  await page.getByRole('button', { name: 'Pause' }).click();
  await cluster.sluice('topic', 'produce', 'returns', { input: Array.from({ length: 120 }, (_, n) => `paused ${n}\n`).join('') });
  assert.equal(await rows.count(), 1);
  await page.getByRole('button', { name: 'Resume' }).click();
  await page.getByText('20 offsets skipped').waitFor();
  assert.match(await rows.first().innerText(), /paused 119/);
  await page.getByRole('link', { name: 'Show them' }).click();
  await page.getByText('21 records').waitFor();
  assert.match(await rows.first().innerText(), /paused 19/);

  await page.getByRole('link', { name: 'Configs' }).click();
  await submit('Edit retention.ms', { Value: '86400000' }, 'Save');
  await page.getByRole('row', { name: /^retention\.ms 86400000 24 h override 604800000/ }).waitFor();
  await submit('Scale', { Partitions: '2', Replicas: '3' });
  await page.getByRole('link', { name: 'Partitions' }).click();
  await page.getByRole('link', { name: 'Messages of partition 1' }).waitFor();
  await eventually('three replicas', async () => (await cluster.api('/api/v1/topic?topic=returns')).partitions.every((p) => (p.target ?? p.replicas).length === 3));
  await checkAccessibility(page);

  await submit('Delete', { 'Type returns to confirm': 'returns' }, 'Delete topic');
  await page.getByRole('link', { name: 'orders', exact: true }).waitFor();
  assert.equal(await page.getByRole('link', { name: 'returns' }).count(), 0);
});

scenario('an unknown size is not shown as 0', async ({ open }) => {
  const page = await open('#/topics');
  await page.route('**/api/v1/topic?*', async (route) => { // for real, all replicas would have to be down
    const json = await (await route.fetch()).json();
    Object.assign(json.topic, { records: 0, bytes: 0, sizeUnknown: true });
    await route.fulfill({ json });
  });
  await page.go('#/topics/orders');
  await page.getByText(/^(Records\s*–|–\s*Records)$/).waitFor();
  await page.getByRole('button', { name: 'Delete' }).click();
  await page.getByText('This deletes an unknown number of records').waitFor();
  await page.unrouteAll({ behavior: 'wait' });
});
