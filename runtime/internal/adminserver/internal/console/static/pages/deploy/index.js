// Deploy: #/deploy lists the topologies, #/deploy/NAME shows one, and #/deploy/NAME/edit edits it.
import { mountEdit } from './edit.js';
import { mountList } from './list.js';
import { mountTopology } from './topology.js';

/** @param {import('../../lib/router.js').Page} page */
export function mount(page) {
  const [name, view] = page.path;
  if (!name) return mountList(page);
  page.setTitle(name);
  return view === 'edit' ? mountEdit(page, name) : mountTopology(page, name);
}
