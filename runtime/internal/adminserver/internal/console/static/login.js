// The login, as a page for a caller without a role and as a dialog for one who wants another.
import { formDialog } from './lib/dialog.js';
import { h, render } from './lib/dom.js';
import { formValues, textField } from './lib/form.js';
import { logIn, session } from './lib/session.js';
import { errorState, notice } from './lib/ui.js';

function fields() {
  const { passwordLogin, tokenLogin } = session;
  return [
    passwordLogin && textField('User', { name: 'user', autocomplete: 'username', required: !tokenLogin }),
    passwordLogin && textField('Password', { name: 'password', type: 'password', autocomplete: 'current-password', required: !tokenLogin }),
    tokenLogin && textField(passwordLogin ? 'Or an OAuth token' : 'OAuth token', { name: 'token', type: 'password', required: !passwordLogin }),
  ];
}

/** @param {Record<string, string>} values */
const submit = ({ user, password, token }) => logIn(token ? { token } : { user, password });

/** @param {() => void} onDone */
export async function loginDialog(onDone) {
  if (await formDialog({ title: 'Log in', fields: fields(), submit: 'Log in', onSubmit: submit })) onDone();
}

/** @param {HTMLElement} root @param {() => void} onDone */
export function loginPage(root, onDone) {
  const failure = h('div', { class: 'form-error' });
  const form = h('form', {
    class: 'stack',
    onsubmit(event) {
      event.preventDefault();
      render(failure);
      submit(formValues(form)).then(onDone, (error) => render(failure, errorState(error)));
    },
  }, fields(), failure, h('button', { type: 'submit', class: 'button primary' }, 'Log in'));
  render(root, h('div', { class: 'login panel stack' },
    h('h1', null, 'Log in to sluice'),
    h('p', { class: 'muted' }, 'Use a Kafka user that the node names in ', h('code', { class: 'nowrap' }, '--http-admins'), ' or ', h('code', { class: 'nowrap' }, '--http-readers'), '.'),
    // The node would refuse the password, but only after it has crossed the network.
    isSecureContext ? form : notice('warn', 'A password would travel in clear text. Start the node with --http-tls and open this page with https://, or use a tunnel to localhost.')));
  form.querySelector('input')?.focus();
}
