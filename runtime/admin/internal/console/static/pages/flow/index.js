import { get } from '../../lib/api.js';
import { render } from '../../lib/dom.js';
import { count } from '../../lib/format.js';
import { poll } from '../../lib/poll.js';
import { errorState, pageHeader, stats } from '../../lib/ui.js';

/** @param {import('../../lib/router.js').Page} page */
export function mount({ root, signal }) {
  poll(async (signal) => {
    const { ledger } = await get('/api/v1/status', {}, { signal });
    render(root, pageHeader('Flow'), stats(Object.entries(ledger).map(([label, n]) => ({ label, value: count(Number(n)) }))));
  }, { signal, onError: (error) => render(root, pageHeader('Flow'), errorState(error)) });
}
