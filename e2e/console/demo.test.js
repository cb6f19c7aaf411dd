import assert from 'node:assert/strict';
import { once } from 'node:events';
import { binary, freePort, start } from './cluster.js';
import { eventually, scenario } from './harness.js';

scenario('the console that the demo prints shows its whole flow, through the kill of a node', async ({ open }) => {
  const demo = start(await binary(), ['demo', '--nodes', '3', '--rate', '100', '--kill-every', '3', '--http', `127.0.0.1:${await freePort()}`]);
  const ended = once(demo, 'close');
  let output = '';
  for (const stream of [demo.stdout, demo.stderr]) stream.on('data', (text) => { output += text; });
  try {
    const [, url] = await eventually('the URL', () => /console +(http:\S+)/.exec(output));
    const page = await open('', { url });
    await eventually('a node is back', () => output.includes('is back'));
    for (const edge of [/^source log to channel disk: [1-9]/, /^sink orders to topic orders: [1-9]/, /^topic orders to group billing: [1-9]/]) {
      await page.getByRole('button', { name: edge }).waitFor();
    }
    await page.context().close();
  } finally {
    demo.kill('SIGINT');
    await ended;
  }
  assert.match(output, /verdict: good/);
});
