// Consumer groups: #/groups lists them, and #/groups/NAME shows one.
import { mountGroup } from './group.js';
import { mountList } from './list.js';

/** @param {import('../../lib/router.js').Page} page */
export function mount(page) {
  if (page.path.length) mountGroup(page, page.path.join('/'));
  else mountList(page);
}
