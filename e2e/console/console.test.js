// What holds for the console as a whole.
import assert from 'node:assert/strict';
import { pages } from '../../runtime/internal/adminserver/internal/console/static/pages.js';
import { checkAccessibility, loaded, scenario } from './harness.js';

/** Goes to a page as a link would, and waits for its data. */
async function visit(page, hash) {
  await page.evaluate((to) => new Promise((resolve) => {
    addEventListener('hashchange', resolve, { once: true });
    location.hash = to;
  }), hash);
  await loaded(page);
}

scenario('every page loads, passes axe in both themes, and fits 390 px', async ({ open }) => {
  const page = await open('#/nowhere');
  await page.getByRole('heading', { name: 'No such page' }).waitFor();
  for (const { name } of pages) {
    await page.setViewportSize({ width: 1280, height: 800 });
    await visit(page, `#/${name}`);
    assert.deepEqual(await page.locator('.error-state').allInnerTexts(), [], name);
    await checkAccessibility(page);
    await page.setViewportSize({ width: 390, height: 800 });
    await page.waitForFunction(() => document.documentElement.scrollWidth <= innerWidth, null, { timeout: 5000 })
      .catch(() => assert.fail(`${name} is wider than 390 px`));
  }
});

scenario('a reader watches, and is refused every change', async ({ cluster, open }) => {
  const page = await open('#/flow?q=shop', { user: 'reader' });
  await page.getByRole('button', { name: /^source tail to channel disk/ }).click();
  await page.getByRole('dialog').getByText('This needs the admin role').waitFor();

  await visit(page, '#/topics/orders');
  const remove = page.getByRole('button', { name: /^Delete/ });
  assert.ok(await remove.isDisabled());
  await remove.click({ force: true });
  await page.getByText('This needs the admin role; User:reader is a reader.').first().waitFor();

  // The node refuses too, whatever a page does.
  page.allow(/403/);
  const { paths } = await cluster.api('/api/v1/openapi.json');
  const changes = Object.keys(paths).filter((path) => paths[path].post && !/\/log(in|out)$/.test(path));
  const answers = await page.evaluate(async (routes) => {
    const { post } = await import('./console/lib/api.js');
    return Promise.all(routes.map((route) => post(route, {}).then(() => [route, 200], (error) => [route, error.status])));
  }, changes);
  assert.ok(changes.includes('/api/v1/deploy'));
  assert.deepEqual(answers.filter(([, status]) => status !== 403), []);
});

scenario('names that look like markup stay text, and the browser refuses markup anyway', async ({ cluster, open }) => {
  const name = '<img src=x onerror=alert(1)> "#?/%';
  await cluster.sluice('group', 'seek', name, '--topic', 'orders', '--to', '0');
  const page = await open('#/flow?q=%3Cimg');
  await page.getByRole('link', { name: `group ${name}` }).waitFor();
  await page.keyboard.press('/');
  await page.keyboard.type('onerror');
  await page.getByRole('listbox').getByRole('option', { name }).waitFor();
  await checkAccessibility(page);
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name }).waitFor();
  assert.equal(await page.locator('main img').count(), 0);

  page.allow(/TrustedHTML/);
  await assert.rejects(page.evaluate(() => { document.body.innerHTML = '<b>'; }), /TrustedHTML/);
  await page.context().close();
  await cluster.sluice('group', 'delete', name, '--yes');
});

scenario('the keyboard reaches everything', async ({ open }) => {
  const page = await open('#/flow');
  await loaded(page);
  await page.keyboard.press('Tab');
  assert.equal(await page.locator(':focus').innerText(), 'Skip to content');
  await page.keyboard.press('Enter');
  assert.equal(await page.locator(':focus').getAttribute('id'), 'main');
  await page.keyboard.type('gn');
  await page.getByRole('heading', { name: 'Nodes', level: 1 }).waitFor();
  await page.keyboard.press('?');
  await page.getByRole('dialog', { name: 'Keyboard shortcuts' }).waitFor();
  await page.keyboard.press('Escape');

  const background = () => page.evaluate(() => getComputedStyle(document.body).backgroundColor);
  const light = await background();
  await page.keyboard.press('t');
  await page.reload();
  await loaded(page);
  assert.notEqual(await background(), light);
});

scenario('a dialog leaves the page in the moment that it closes, since it may hold a token', async ({ open }) => {
  const page = await open('#/flow');
  await loaded(page);
  for (const way of ['its button', 'Escape', 'leaving the page']) {
    await page.keyboard.press('?');
    // One call does both, so that no frame passes between the closing and the look.
    const stays = await page.getByRole('dialog', { name: 'Keyboard shortcuts' }).evaluate(async (dialog, by) => {
      const { closeAll } = await import('/console/lib/dialog.js');
      if (by === 'its button') dialog.querySelector('[aria-label=Close]').click();
      else if (by === 'Escape') dialog.requestClose();
      else closeAll();
      return dialog.isConnected;
    }, way);
    assert.equal(stays, false, `closed by ${way}`);
  }
});

scenario('a banner says while the node does not answer', async ({ open }) => {
  const page = await open('#/flow');
  page.allow(/ERR_INTERNET_DISCONNECTED/);
  await loaded(page);
  const banner = page.getByText('Node n1 has not answered since');
  await page.context().setOffline(true);
  await banner.waitFor();
  await page.getByRole('link', { name: /^topic orders/ }).waitFor();
  await page.context().setOffline(false);
  await banner.waitFor({ state: 'detached' });
});
