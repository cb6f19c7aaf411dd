// The files of a source, and what is unread.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { Hosts } from './edge.js';
import { checkAccessibility, eventually, keepPicture, scenario } from './harness.js';

/** A component is not found while its node is late with a report. */
const late = /404.*component\?/;

const topology = (name, placement, source) => `version: 1
agents:
  ${name}:
    placement: ${placement}
    sources:
      log: {${source}, channels: [disk]}
    channels:
      disk: {type: file}
    sinks:
      out: {type: "null", channel: disk}
`;

scenario("a spooldir source on another node lists the files that wait, a page at a time", async ({ cluster, open }) => {
  const dir = fs.mkdtempSync(path.join(cluster.dir, 'spool-'));
  const source = { path: 'agent/spool/source/log' };
  await cluster.sluice('deploy', cluster.file('spool.yaml', topology('spool', 'node=n2', `type: spooldir, spoolDir: ${dir}`)));
  try {
    const page = await open('#/flow/spool/spool/source/log', { user: 'reader' });
    page.allow(late);
    await page.getByText('No file matches or waits.').waitFor();
    await cluster.api('/api/v1/component/pause?node=n2', source);
    fs.writeFileSync(path.join(dir, '<b>big.log'), 'line\n'.repeat(100));
    for (let i = 0; i < 250; i++) fs.writeFileSync(path.join(dir, `${i}.log`), 'x\n');

    await page.getByRole('heading', { name: 'Files on n2' }).waitFor();
    await page.getByText('1000 B unread in 251 files; the first 200 are listed').waitFor();
    const rows = page.getByRole('table', { name: 'Files' }).getByRole('row');
    assert.match(await rows.nth(1).innerText(), /<b>big\.log\s+500 B\s+500 B/);
    await checkAccessibility(page);
    await keepPicture(page, 'files-on-a-node');
    await page.getByRole('button', { name: 'Next' }).click();
    await page.getByText('11–20 of 200').waitFor();

    await cluster.api('/api/v1/component/resume?node=n2', source);
    await page.getByText('No file matches or waits.').waitFor();
  } finally {
    await cluster.sluice('undeploy', 'spool');
  }
});

scenario('a taildir source on hosts shows the files of the host that is behind', async ({ cluster, open }) => {
  const hosts = new Hosts(cluster);
  try {
    await hosts.join('tail-1');
    await hosts.join('tail-2');
    hosts.append('tail-1', 'access.log', 'read\n');
    const source = `type: taildir, filegroups: {all: "${hosts.logs}/\${host:name}/.*log", typo: "${hosts.logs}/\${host:name}/eror.txt"}`;
    await cluster.sluice('deploy', cluster.file('tails.yaml', topology('tails', 'hosts', source)), '--soak', '2s');
    await cluster.api('/api/v1/component/pause?node=tail-2', { path: 'agent/tails/source/log' });
    hosts.append('tail-2', 'access.log', 'line\n'.repeat(100));

    const page = await open('#/flow/tails/tails/source/log');
    page.allow(late);
    await page.getByRole('row', { name: /tail-2\/access\.log 500 B 500 B/ }).waitFor();
    fs.renameSync(path.join(hosts.logs, 'tail-2/access.log'), path.join(hosts.logs, 'tail-2/access.1'));
    hosts.append('tail-2', 'access.log', 'after the rotation\n');
    await page.getByRole('row', { name: /access\.log renamed or deleted 500 B 500 B/ }).waitFor();
    await page.getByText('File groups that match no file: typo').waitFor();
    const instances = page.getByRole('table', { name: 'Instances' });
    await instances.getByRole('row', { name: /^tail-2 .* 519 B/ }).waitFor();
    await checkAccessibility(page);
    await keepPicture(page, 'files-on-hosts');
    await eventually('the command lists the same', async () =>
      /access\.log +500 +500 .*renamed or deleted[^]*519 bytes unread in 2 files; .* no file: typo/.test(await cluster.sluice('topology', 'files', '--node', 'tail-2')));

    await instances.getByRole('link', { name: 'tail-1' }).click();
    await page.getByRole('row', { name: /tail-1\/access\.log 5 B 0 B/ }).waitFor();
    await page.go('#/hosts');
    await page.getByRole('row', { name: /^tail-2 .* 519 B/ }).getByRole('link', { name: 'tail-2' }).click();
    await page.getByRole('row', { name: /^tails\/log .* 519 B/ }).waitFor();
  } finally {
    await hosts.end('tails');
  }
});

scenario('a plan names the host that may not read the files', async ({ cluster, open }) => {
  const hosts = new Hosts(cluster);
  const tailing = (dir) => topology('strict', 'hosts', `type: taildir, filegroups: {all: "${dir}/app.log"}`);
  try {
    await hosts.join('strict-1');
    await cluster.sluice('deploy', '--no-wait', cluster.file('strict.yaml', tailing(path.join(hosts.logs, 'strict-1'))));
    const page = await open('#/deploy/strict/edit');
    await page.getByRole('textbox').fill(tailing(path.join(hosts.logs, 'other')));
    await page.getByRole('button', { name: 'Plan' }).click();
    await page.getByRole('alert').getByText(/Would be refused on strict-1: .*--allow-read/s).waitFor();
    await checkAccessibility(page);
    await keepPicture(page, 'plan-refused');
  } finally {
    await hosts.end('strict');
  }
});
