import assert from 'node:assert/strict';
import { test } from 'node:test';
import { diffLines } from '../../runtime/internal/adminserver/internal/console/static/pages/deploy/diff.js';
import { checkAccessibility, scenario } from './harness.js';

const secret = 'hunter2-canary';
const conf = (agent, capacity) => `# password = ${secret}
${agent}.sources = r1
${agent}.channels = c1
${agent}.sinks = k1
${agent}.sources.r1.type = seq
${agent}.sources.r1.totalEvents = 1
${agent}.sources.r1.channels = c1
${agent}.channels.c1.type = memory
${agent}.channels.c1.capacity = ${capacity}
${agent}.sinks.k1.type = null
${agent}.sinks.k1.channel = c1
`;
const deployed = async (cluster, name) => (await cluster.api(`/api/v1/topology/definition?name=${name}`)).definition.files[0].text;
const press = (scope, name) => scope.getByRole('button', { name, exact: true }).click();

scenario('a change is corrected at its line, deployed and rolled back', async ({ cluster, open }) => {
  await cluster.sluice('deploy', cluster.file('edited.conf', conf('edited', 500)));
  const page = await open('#/deploy', { node: 'n2' });
  page.allow(/422.*\/plan/);
  await page.getByRole('link', { name: 'edited' }).click();
  await page.getByText('# password = ***').waitFor();
  assert.ok(!(await page.content()).includes(secret));

  await press(page, 'Edit');
  const editor = page.getByRole('textbox');
  const faulty = conf('edited', 900).replace('memory', 'memmory');
  await editor.fill(faulty);
  await press(page, 'Plan');
  await page.getByRole('button', { name: 'edited.conf:8' }).waitFor();
  await page.locator('.deploy-mark.error[data-line="8"]').waitFor();
  await checkAccessibility(page);

  await page.reload();
  assert.equal(await editor.inputValue(), faulty);
  await editor.fill(conf('edited', 900).replace(secret, '***'));
  await editor.press('Control+Enter');
  await page.getByRole('listitem').getByText('in the place of a secret').waitFor();
  await editor.fill(conf('edited', 900));
  await editor.press('Control+Enter');
  await page.getByRole('row', { name: /adjust edited\/channel\/c1/ }).waitFor();
  await page.getByText('capacity: 500 → 900').waitFor();
  await press(page, 'Apply');
  await page.getByRole('link', { name: 'v2' }).click();
  assert.equal(await deployed(cluster, 'edited'), conf('edited', 900));
  await page.locator('.deploy-line.removed', { hasText: 'capacity = 500' }).waitFor();
  await page.locator('.deploy-line.added', { hasText: 'capacity = 900' }).waitFor();
  await checkAccessibility(page);

  await press(page, 'Roll back to version 1');
  await press(page.getByRole('dialog'), 'Roll back');
  await page.getByRole('row', { name: /v3.*back to v1.*current/ }).waitFor();
  assert.equal(await deployed(cluster, 'edited'), conf('edited', 500));

  await press(page, 'Undeploy');
  await page.getByLabel('Type edited to confirm').fill('edited');
  await page.keyboard.press('Enter');
  await page.getByRole('row', { name: /v4.*undeployed/ }).waitFor();
});

scenario('a component that does not run is shown', async ({ cluster, open }) => {
  const text = `${conf('failing', 500).replace('type = null', 'type = file_roll')}failing.sinks.k1.sink.directory = /dev/null/missing\n`;
  await cluster.sluice('deploy', '--no-wait', cluster.file('failing.conf', text));
  const page = await open('#/deploy/failing');
  await page.getByText('agent/failing/sink/k1 on').waitFor();
  await cluster.sluice('undeploy', 'failing');
});

scenario('an apply over a newer version is noticed, and a reader gets no files', async ({ cluster, open }) => {
  const page = await open('#/deploy');
  page.allow(/409.*\/deploy/);
  await press(page, 'New topology');
  await page.getByLabel('Name').fill('raced');
  await press(page, 'Open the editor');
  const editor = page.getByRole('textbox', { name: 'Text of raced.conf' });
  assert.match(await editor.inputValue(), /netcat/);
  await editor.fill(conf('raced', 700));
  await press(page, 'Plan');
  await page.getByText('3 to start').waitFor();

  await cluster.sluice('deploy', cluster.file('raced.conf', conf('raced', 800)));
  await press(page, 'Apply');
  await page.getByText('Someone has deployed version 1 of raced').waitFor();
  assert.equal(await deployed(cluster, 'raced'), conf('raced', 800));
  await press(page, 'Continue with my draft');
  await press(page, 'Plan');
  await page.getByText('1 to adjust').waitFor();
  await press(page, 'Apply');
  await page.getByRole('link', { name: 'v2' }).waitFor();
  assert.equal(await deployed(cluster, 'raced'), conf('raced', 700));

  await page.close();
  const reader = await open('#/deploy/raced', { user: 'reader' });
  await reader.getByText('Only admins can see the files').waitFor();
  assert.ok(await reader.getByRole('button', { name: 'Edit' }).isDisabled());
  await assert.rejects(cluster.api('/api/v1/topology/definition?name=raced', undefined, 'reader'), { status: 403 });
  await cluster.sluice('undeploy', 'raced');
});

scenario('of two edits of one version, applied at once through two nodes, one wins', async ({ cluster }) => {
  await cluster.sluice('deploy', cluster.file('twice.conf', conf('twice', 500)));
  const { revision } = await cluster.api('/api/v1/topology/definition?name=twice');
  const statuses = await Promise.all(['n2', 'n3'].map((node, i) =>
    cluster.api(`/api/v1/deploy?node=${node}&ifRevision=${revision}`, { name: 'twice', files: [{ name: 'twice.conf', text: conf('twice', 600 + i) }] })
      .then(() => 200, (error) => error.status)));
  assert.deepEqual(statuses.sort(), [200, 409]);
  await cluster.sluice('undeploy', 'twice');
});

test('a diff has all lines of both files, and the fewest changes', () => {
  for (const [a, b, changes] of [['abcabba', 'cbabac', 5], ['', 'ab', 2], ['aa', 'a', 1], ['abc', 'abc', 0], ['x'.repeat(3000), 'y'.repeat(3000), 6000]]) {
    const lines = diffLines([...a], [...b]);
    assert.deepEqual([lines.map((l) => a[l.from]).join(''), lines.map((l) => b[l.to]).join('')], [a, b]);
    assert.equal(lines.filter((l) => l.sign !== ' ' || a[l.from] !== b[l.to]).length, changes);
  }
});
