// Flow: #/flow draws everything, and #/flow/TOPOLOGY/AGENT/CATEGORY/NAME[/NODE] shows one component.
import { mountComponent } from './component.js';
import { mountOverview } from './overview.js';

/** @param {import('../../lib/router.js').Page} page */
export function mount(page) {
  const [topology, agent, category, name, node] = page.path;
  return name ? mountComponent(page, { topology, agent, category, name, node, path: `agent/${agent}/${category}/${name}` }) : mountOverview(page);
}
