// The tables of an iceberg sink.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { checkAccessibility, keepPicture, scenario } from './harness.js';

scenario('an iceberg sink on another node lists its tables, and why one is stalled', async ({ cluster, open }) => {
  const warehouse = fs.mkdtempSync(path.join(cluster.dir, '<b>warehouse-'));
  await cluster.sluice('acl', 'allow', 'agent-lake', 'read', 'describe-configs', '--topic', 'orders');
  await cluster.sluice('acl', 'allow', 'agent-lake', 'read', '--group', '*');
  await cluster.sluice('deploy', cluster.file('lake.yaml', `version: 1
agents:
  lake:
    placement: node=n2
    channels:
      in: {type: topic, topic: orders}
    sinks:
      table: {type: iceberg, channel: in, warehouse: "file://${warehouse}", commitInterval: 1s}
`));
  try {
    const page = await open('#/flow/lake/lake/sink/table', { user: 'reader' });
    page.allow(/404.*component\?/); // while its node is late with a report
    const row = page.getByRole('table', { name: 'Tables' }).getByRole('row', { name: /orders/ });
    await row.getByText(/ ago$/).waitFor();

    const data = path.join(warehouse, 'orders', 'data');
    fs.renameSync(data, `${data}.away`);
    fs.writeFileSync(data, '');
    await row.getByText('stalled').waitFor();
    assert.match(await row.innerText(), /<b>warehouse-.*not a directory/);
    await checkAccessibility(page);
    await keepPicture(page, 'iceberg-tables');

    fs.rmSync(data);
    fs.renameSync(`${data}.away`, data);
    await row.getByText('ok', { exact: true }).waitFor();
  } finally {
    await cluster.sluice('undeploy', 'lake');
  }
});
