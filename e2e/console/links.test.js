import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { freePort, scratch, start } from './cluster.js';
import { checkAccessibility, eventually, scenario } from './harness.js';

scenario('a link is paused, verified, promoted and deleted on its page', async ({ cluster, open }) => {
  const address = `127.0.0.1:${await freePort()}`;
  const source = start(cluster.bin, ['serve', '--data', scratch(), '--kafka', address, '--http', '127.0.0.1:0'], { stdio: 'ignore' });
  await eventually('the source has a topic', () => promisify(execFile)(cluster.bin, ['topic', 'create', 'moved', '--bootstrap-server', address]));
  await cluster.sluice('link', 'create', 'old', '--from', address);
  const page = await open('#/links');
  const press = (name, within = page) => within.getByRole('button', { name, exact: true }).click();
  const dialog = page.getByRole('dialog');
  await page.getByRole('link', { name: 'old', exact: true }).click();
  await press('Pause');
  await press('Resume');
  await checkAccessibility(page);
  await press('Verify');
  await dialog.getByText('equal on both sides').waitFor();
  await press('Close', dialog);

  await press('Promote');
  await page.getByLabel('Type old to confirm').fill('old');
  await press('Promote', dialog);
  await dialog.getByText('now writable here').waitFor({ timeout: 60_000 });
  await press('Close', dialog);
  page.allow(/404/); // a poll may follow the deletion
  await press('Delete');
  await press('Delete', dialog);
  await page.getByText('No links').waitFor();
  source.kill('SIGKILL');
  await cluster.sluice('topic', 'delete', 'moved', '--yes');
});
