// The pages, in the order of the navigation. `key` follows g on the keyboard.

/** @typedef {{name: string, title: string, key: string, module: string}} PageEntry */

/** @type {PageEntry[]} */
export const pages = [
  { name: 'flow', title: 'Flow', key: 'f', module: './pages/flow/index.js' },
  { name: 'topics', title: 'Topics', key: 't', module: './pages/topics/index.js' },
  { name: 'schemas', title: 'Schemas', key: 's', module: './pages/schemas/index.js' },
  { name: 'groups', title: 'Groups', key: 'g', module: './pages/groups/index.js' },
  { name: 'actors', title: 'Actors', key: 'a', module: './pages/actors/index.js' },
  { name: 'dead-letters', title: 'Dead letters', key: 'l', module: './pages/dlq/index.js' },
  { name: 'nodes', title: 'Nodes', key: 'n', module: './pages/nodes/index.js' },
  { name: 'links', title: 'Links', key: 'k', module: './pages/links/index.js' },
  { name: 'hosts', title: 'Hosts', key: 'h', module: './pages/hosts/index.js' },
  { name: 'deploy', title: 'Deploy', key: 'd', module: './pages/deploy/index.js' },
  { name: 'access', title: 'Access', key: 'u', module: './pages/access/index.js' },
];
