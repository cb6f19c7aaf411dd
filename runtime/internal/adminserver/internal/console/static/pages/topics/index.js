// #/topics lists the topics, and #/topics/NAME shows one.
import { mountList } from './list.js';
import { mountTopic } from './topic.js';

/** @param {import('../../lib/router.js').Page} page */
export function mount(page) {
  if (page.path.length) mountTopic(page, page.path[0]);
  else mountList(page);
}
