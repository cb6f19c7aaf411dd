// The dialogs that add an ACL and that ask how a request would be decided.
import { get, post } from '../../lib/api.js';
import { formDialog } from '../../lib/dialog.js';
import { h, render, valueOf } from '../../lib/dom.js';
import { selectField, textField } from '../../lib/form.js';
import { notice, toast } from '../../lib/ui.js';
import { sentence, word } from './acl-text.js';

/** @param {string[]} constants */
const options = (constants) => constants.map((c) => ({ value: c, label: word(c) }));

/** Completes a bare name, as `sluice acl` does. @param {string} name */
const principal = (name) => (/^[A-Za-z]+:/.test(name) ? name : `User:${name}`);

/**
 * The fields that depend on the type of the resource.
 * @param {API.ResourceType[]} types @param {boolean} forRule whether they take patterns and ALL
 */
function resourceFields(types, forRule) {
  const box = h('div', { class: 'access-fields' });
  /** @param {string} type */
  function draw(type) {
    const named = type !== 'CLUSTER';
    render(box,
      selectField('Resource type', options(types.map((t) => t.type)), { name: 'type', value: type, onchange: (event) => draw(valueOf(event)) }),
      selectField('Operation', options([...(types.find((t) => t.type === type)?.operations ?? []), ...(forRule ? ['ALL'] : [])]), { name: 'operation' }),
      named && textField('Resource name', { name: 'name', required: true, placeholder: forRule ? 'orders, or * for all' : 'orders' }),
      named && forRule && selectField('Match', [{ value: 'LITERAL', label: 'this name' }, { value: 'PREFIXED', label: 'names with this prefix' }], { name: 'pattern' }));
  }
  draw('TOPIC');
  return box;
}

const principalField = () => textField('Principal', { name: 'principal', required: true, placeholder: 'User:alice' });

/** @param {API.ResourceType[]} types */
export async function openAdd(types) {
  const added = await formDialog({
    title: 'Add ACL', submit: 'Add',
    fields: [
      h('div', { class: 'access-fields' }, principalField(), selectField('Permission', options(['ALLOW', 'DENY']), { name: 'permission' })),
      resourceFields(types, true),
      textField('From host', { name: 'host', placeholder: 'any' }, 'An IP address, or a network such as 10.0.0.0/8.'),
    ],
    onSubmit: (v) => post('/api/v1/acl/create', { name: 'kafka-cluster', pattern: 'LITERAL', ...v, principal: principal(v.principal.trim()), host: v.host.trim() || '*' }),
  });
  if (added) toast('ACL added', 'ok');
}

/** @type {Record<string, string>} */
const reasons = {
  'super-user': 'The principal is a super user.',
  'no-matching-acl': 'No ACL allows it.',
  'no-acl-on-resource': 'The resource has no ACL, so allow.everyone.if.no.acl.found decides.',
  'no-authorizer': 'The node checks no ACLs.',
};

/** @param {API.ResourceType[]} types */
export function openCheck(types) {
  const result = h('div', { role: 'status' });
  return formDialog({
    title: 'Check access', submit: 'Check',
    fields: [
      h('div', { class: 'stack', oninput: () => render(result) },
        h('div', { class: 'access-fields' }, principalField(), textField('From host', { name: 'host', value: '127.0.0.1', required: true })), resourceFields(types, false)),
      result,
    ],
    async onSubmit(v) {
      /** @type {API.ACLDecision} */
      const { allowed, reason, acl } = await get('/api/v1/acl/check', { name: 'kafka-cluster', ...v, principal: principal(v.principal.trim()) });
      render(result, notice(allowed ? 'ok' : 'warn', h('strong', null, allowed ? 'Allowed. ' : 'Denied. '), acl ? `This ACL decides: ${sentence(acl)}.` : reasons[reason] ?? reason));
      return false;
    },
  });
}
