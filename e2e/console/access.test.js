import assert from 'node:assert/strict';
import { checkAccessibility, scenario } from './harness.js';

scenario('an ACL that is added decides a check, and is in the audit log', async ({ cluster, open }) => {
  const page = await open('#/access/acls?q=carol');
  const dialog = page.getByRole('dialog');
  await page.getByRole('button', { name: 'Add ACL' }).click();
  await dialog.getByLabel('Principal').fill('carol');
  await dialog.getByLabel('Operation').selectOption('WRITE');
  await dialog.getByLabel('Resource name').fill('invoices-');
  await dialog.getByLabel('Match').selectOption('PREFIXED');
  await dialog.getByRole('button', { name: 'Add', exact: true }).click();
  await page.getByRole('cell', { name: 'every topic with prefix invoices-', exact: true }).waitFor();
  assert.match(await cluster.sluice('acl', 'list'), /User:carol/);

  await page.getByRole('button', { name: 'Check access' }).click();
  await dialog.getByLabel('Principal').fill('carol');
  await dialog.getByLabel('Operation').selectOption('WRITE');
  await dialog.getByLabel('Resource name').fill('invoices-eu');
  await page.keyboard.press('Enter');
  await dialog.getByText('Allowed. This ACL decides: allow User:carol write').waitFor();
  await checkAccessibility(page);
  await page.keyboard.press('Escape');

  const audit = await open('#/access/audit?node=n1&q=carol', { node: 'n2' });
  await audit.getByRole('row', { name: /User:admin.*CreateAcls.*Allow Write to User:carol/i }).waitFor();
  await audit.getByText('The hash chain is intact').waitFor();
  await checkAccessibility(audit);

  await page.getByRole('button', { name: /^Remove: allow User:carol/ }).click();
  await dialog.getByRole('button', { name: 'Remove' }).click();
  await page.getByText('No ACL matches.').waitFor();
});

scenario('an admin creates and deletes a user, and a reader may not', async ({ cluster, open }) => {
  const page = await open('#/access/users');
  const dialog = page.getByRole('dialog');
  await page.getByRole('button', { name: 'Create user' }).click();
  await dialog.getByLabel('Name').fill('dora');
  await dialog.getByLabel('New password').fill('a password for dora');
  await dialog.getByLabel('Repeat the password').fill('a password for dora');
  await page.keyboard.press('Enter');
  await page.getByRole('link', { name: 'dora' }).waitFor();
  assert.match(await cluster.sluice('user', 'list'), /dora/);
  await checkAccessibility(page);
  await page.getByRole('button', { name: 'Delete dora' }).click();
  await dialog.getByRole('button', { name: 'Delete user' }).click();
  await page.getByRole('link', { name: 'dora' }).waitFor({ state: 'detached' });

  const reader = await open('#/access/audit', { user: 'reader' });
  reader.allow(/403/);
  await reader.getByText('The audit log is for admins').waitFor();
  await reader.getByRole('link', { name: 'Users' }).click();
  await reader.getByRole('alert').getByText('Describe on the cluster').waitFor();
  assert.ok(await reader.getByRole('button', { name: 'Create user' }).isDisabled());
});
