// Headless Chromium, and what every test asks of a page.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import axe from 'axe-core';
import { chromium } from 'playwright-core';

/** The system's Chromium, or the one that CHROMIUM names. Nothing is downloaded. */
export function launch() {
  const executablePath = process.env.CHROMIUM ?? ['/usr/bin/chromium', '/usr/bin/chromium-browser', '/usr/bin/google-chrome'].find(fs.existsSync);
  if (!executablePath) throw new Error('no Chromium: install it, or set CHROMIUM to its path');
  return chromium.launch({ executablePath, args: ['--disable-gpu'] });
}

/**
 * Opens a tab of its own at a console's URL. `page.problems` collects exceptions, console errors, native dialogs and
 * requests to other origins. `page.allow(/403/)` excuses those that a test provokes.
 */
export async function openTab(browser, url, { session, theme = 'light', width = 1280, height = 800, scale = 1 } = {}) {
  const context = await browser.newContext({ viewport: { width, height }, colorScheme: theme, deviceScaleFactor: scale, reducedMotion: 'reduce' });
  context.setDefaultTimeout(20_000);
  const page = await context.newPage();
  const problems = [], allowed = [], { origin } = new URL(url);
  page.allow = (pattern) => allowed.push(pattern);
  page.problems = () => problems.filter((p) => !allowed.some((pattern) => pattern.test(p)));
  page.go = (hash) => page.goto(`${origin}/${hash}`);
  page.on('pageerror', (error) => problems.push(`exception: ${error.stack}`));
  page.on('console', (m) => m.type() === 'error' && problems.push(`console: ${m.text()} ${m.location().url}`));
  page.on('request', (r) => new URL(r.url()).origin === origin || problems.push(`external request: ${r.url()}`));
  page.on('dialog', (dialog) => {
    if (dialog.type() !== 'beforeunload') problems.push(`dialog: ${dialog.message()}`);
    return dialog.accept();
  });
  if (session) {
    await page.addInitScript((token) => {
      if (location.origin === 'null') return; // about:blank has no storage
      if (!sessionStorage.getItem('test.opened')) sessionStorage.setItem('sluice.session', token);
      sessionStorage.setItem('test.opened', 'true');
    }, session);
  }
  await page.goto(url);
  return page;
}

/** Waits until the page has its heading and its first data. */
export async function loaded(page) {
  await page.waitForFunction(() => document.querySelector('main h1') && !document.querySelector('.loading'));
}

/** Fails on a serious or critical axe violation. The other theme is checked for contrast, which is all that differs. */
export async function checkAccessibility(page) {
  if (!(await page.evaluate(() => 'axe' in window))) await page.evaluate(axe.source);
  const violations = await page.evaluate(async () => {
    const { dataset } = document.documentElement, before = dataset.theme, found = [];
    for (const [theme, only] of [['light', {}], ['dark', { runOnly: ['color-contrast', 'link-in-text-block'] }]]) {
      dataset.theme = theme;
      const result = await window.axe.run({ resultTypes: ['violations'], preload: false, ...only });
      for (const v of result.violations.filter((v) => v.impact === 'serious' || v.impact === 'critical')) {
        found.push(...v.nodes.slice(0, 3).map((n) => `${theme}: ${v.id}: ${n.html.slice(0, 200)}: ${n.failureSummary}`));
      }
    }
    dataset.theme = before;
    return found;
  });
  assert.deepEqual(violations, [], `axe on ${page.url()}`);
}

/** Saves the page as it is to PREFIX-THEME-WIDTH.png, in both themes and at both widths. */
export async function shoot(page, prefix) {
  const before = page.viewportSize();
  for (const width of [1280, 390]) {
    await page.setViewportSize({ width, height: 800 });
    for (const theme of ['dark', 'light']) {
      await page.emulateMedia({ colorScheme: theme });
      await page.screenshot({ path: `${prefix}-${theme}-${width}.png`, fullPage: true });
    }
  }
  await page.setViewportSize(before);
  return `${prefix}-{light,dark}-{1280,390}.png`;
}
