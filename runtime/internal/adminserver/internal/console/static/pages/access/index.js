// Users, ACLs and the audit log. Each is a path of its own, so that their filters do not mix.
import { h } from '../../lib/dom.js';
import { href } from '../../lib/router.js';
import { pageHeader } from '../../lib/ui.js';
import { mountACLs } from './acls.js';
import { mountAudit } from './audit.js';
import { mountUsers } from './users.js';

const sections = [
  { id: 'users', label: 'Users', mount: mountUsers },
  { id: 'acls', label: 'ACLs', mount: mountACLs },
  { id: 'audit', label: 'Audit log', mount: mountAudit },
];

/** @param {import('../../lib/router.js').Page} page */
export function mount(page) {
  const section = sections.find((s) => s.id === page.path[0]) ?? sections[0];
  const body = h('div', { class: 'stack' });
  page.root.append(pageHeader('Access'), h('nav', { class: 'tabs', 'aria-label': 'Sections' },
    sections.map((s) => h('a', { href: href(['access', s.id]), 'aria-current': s === section ? 'true' : undefined }, s.label))), body);
  page.setTitle(section.label);
  section.mount(page, body);
}
