// ACLs in the words of `sluice acl`.

/** @param {string} constant such as DESCRIBE_CONFIGS */
export const word = (constant) => constant.toLowerCase().replaceAll('_', '-');

/** @param {API.ACL} acl */
export function resource({ type, name, pattern }) {
  if (type === 'CLUSTER') return 'the cluster';
  if (pattern === 'PREFIXED') return `every ${word(type)} with prefix ${name}`;
  return name === '*' ? `every ${word(type)}` : `${word(type)} ${name}`;
}

/** @param {API.ACL} acl */
export function sentence(acl) {
  return `${word(acl.permission)} ${acl.principal} ${word(acl.operation)} on ${resource(acl)}${acl.host === '*' ? '' : ` from ${acl.host}`}`;
}
