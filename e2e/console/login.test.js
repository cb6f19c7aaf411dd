import assert from 'node:assert/strict';
import { checkAccessibility, loaded, passwords, scenario } from './harness.js';

async function logIn(page, user, password) {
  await page.getByLabel('User').fill(user);
  await page.getByLabel('Password').fill(password);
  await page.keyboard.press('Enter');
}

scenario('a link survives the login, and the session a reload but not a logout', async ({ cluster, open }) => {
  const page = await open('#/flow?q=orders', { user: null });
  page.allow(/401.*\/login/);
  await logIn(page, 'admin', 'wrong');
  await page.getByRole('alert').getByText('login failed').waitFor();
  await checkAccessibility(page);

  await logIn(page, 'admin', passwords.admin);
  await page.getByRole('heading', { name: 'Flow', exact: true }).waitFor();
  assert.match(page.url(), /#\/flow\?q=orders$/);
  await page.reload();
  await loaded(page);
  await page.getByText('admin@n1').waitFor();
  const { stored, session } = await page.evaluate(() => ({
    stored: JSON.stringify([localStorage, sessionStorage, document.cookie]), session: sessionStorage.getItem('sluice.session'),
  }));
  assert.ok(!stored.includes(passwords.admin) && !stored.includes(btoa(`admin:${passwords.admin}`)), stored);

  page.allow(/401/); // a poll may be under way
  await page.getByRole('button', { name: 'Log out' }).click();
  await page.getByRole('heading', { name: 'Log in to sluice' }).waitFor();
  const reused = await fetch(`${cluster.node('n1').url}/api/v1/status`, { headers: { Authorization: `Session ${session}` } });
  assert.equal(reused.status, 401);
});

scenario('a new password ends the session', async ({ cluster, open }) => {
  const page = await open('', { user: 'reader' });
  page.allow(/401/);
  await page.getByText('reader@n1').waitFor();
  await cluster.sluice('user', 'passwd', 'reader', { input: 'another password for reader' });
  try {
    await page.getByRole('heading', { name: 'Log in to sluice' }).waitFor();
  } finally {
    await cluster.sluice('user', 'passwd', 'reader', { input: passwords.reader });
  }
});
