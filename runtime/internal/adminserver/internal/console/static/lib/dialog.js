// Dialogs and the drawer. The browser's <dialog> holds the focus, closes on Escape and gives the focus back.
import { h, render } from './dom.js';
import { formValues, textField } from './form.js';
import { button, errorState } from './ui.js';

/** @typedef {import('./dom.js').Child} Child */
/** @typedef {{el: HTMLDialogElement, body: HTMLElement, signal: AbortSignal, close: () => void}} Overlay signal aborts when it closes */

/** Removes it at once, since it may show a token: the browser's close event comes a frame later. @param {HTMLDialogElement} el */
function dismiss(el) {
  el.close();
  el.remove();
}

/** @param {string} kind its classes @param {string} title @param {Child[]} content @returns {Overlay} */
function open(kind, title, content) {
  const closed = new AbortController();
  const body = h('div', { class: 'dialog-body' });
  render(body, ...content);
  const close = () => dismiss(el);
  /** @type {HTMLDialogElement} */
  const el = h('dialog', {
    class: kind, 'aria-label': title,
    oncancel: (event) => event.target === el && close(), // Escape; a file input's cancel bubbles up too
    onclose() {
      el.remove();
      closed.abort();
    },
    // Only the backdrop is the dialog itself. A form stays, so that a slip loses no input.
    onmousedown: (event) => event.target === el && !el.querySelector('form[data-modal]') && close(),
  }, h('div', { class: 'dialog-head' }, h('h2', null, title), button('×', close, { kind: 'quiet', label: 'Close' })), body);
  document.body.append(el);
  el.showModal();
  if (kind !== 'drawer') /** @type {HTMLElement | null} */ (body.querySelector('[autofocus], input, select, textarea'))?.focus();
  return { el, body, signal: closed.signal, close };
}

/** A modal dialog; render() into its body. @param {string} title @param {{wide?: boolean} | null} [options] @param {...Child} content */
export function openDialog(title, options, ...content) {
  return open(options?.wide ? 'dialog large' : 'dialog', title, content);
}

/** A panel at the right edge, in the place of any other; render() into its body. @param {string} title @param {...Child} content */
export function openDrawer(title, ...content) {
  closeAll('dialog.drawer');
  return open('drawer', title, content);
}

/** Closes dialogs and drawers, as leaving a page does. */
export function closeAll(selector = 'dialog') {
  for (const el of document.querySelectorAll(selector)) dismiss(/** @type {HTMLDialogElement} */ (el));
}

/**
 * A dialog with a form. It stays open and shows the error if `onSubmit` throws, and stays open if that returns false.
 * @param {{title: string, fields: Child, submit: string, danger?: boolean, wide?: boolean,
 *   onSubmit: (values: Record<string, string>, form: HTMLFormElement) => unknown}} options
 * @returns {Promise<boolean>} whether it was submitted
 */
export function formDialog({ title, fields, submit, danger, wide, onSubmit }) {
  let done = false;
  const failure = h('div', { class: 'form-error' });
  const ok = h('button', { type: 'submit', class: ['button', danger ? 'danger solid' : 'primary'] }, submit);
  const form = h('form', {
    class: 'stack', 'data-modal': true,
    async onsubmit(event) {
      event.preventDefault();
      if (ok.ariaBusy) return;
      ok.ariaBusy = 'true';
      render(failure);
      try {
        done = (await onSubmit(formValues(form), form)) !== false;
        if (done) dialog.close();
      } catch (error) {
        render(failure, errorState(error));
      } finally {
        ok.ariaBusy = null;
      }
    },
  }, fields, failure, h('div', { class: 'dialog-actions' }, button('Cancel', () => dialog.close()), ok));
  const dialog = openDialog(title, { wide }, form);
  return new Promise((resolve) => dialog.signal.addEventListener('abort', () => resolve(done)));
}

/**
 * Asks before something destructive. With `typed`, that name must be typed first. `action` runs while the dialog is
 * open, so that its error shows there.
 * @param {{title: string, message: Child, confirm: string, typed?: string, action?: () => Promise<unknown>}} options
 */
export function confirmDialog({ title, message, confirm, typed, action }) {
  return formDialog({
    title, submit: confirm, danger: true,
    fields: [h('div', null, message), typed !== undefined && textField(`Type ${typed} to confirm`, { name: 'typed', required: true })],
    async onSubmit(values) {
      if (typed !== undefined && values.typed !== typed) throw new Error(`The name does not match ${typed}.`);
      await action?.();
    },
  });
}
