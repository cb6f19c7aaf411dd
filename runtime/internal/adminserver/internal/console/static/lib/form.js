// Labelled controls. `attrs` are those of the control: name, value, required, min, oninput and so on.
import { h, valueOf } from './dom.js';

/** @typedef {import('./dom.js').Attrs} Attrs */
/** @typedef {import('./dom.js').Child} Child */

/** @param {string} label @param {Child} control @param {Child} [hint] */
export function field(label, control, hint) {
  return h('div', { class: 'field', key: label }, h('label', null, h('span', null, label), control), hint ? h('small', null, hint) : null);
}

/** @param {string} label @param {Attrs} attrs @param {Child} [hint] */
export function textField(label, attrs, hint) {
  return field(label, h('input', { type: 'text', autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', ...attrs }), hint);
}

/** @param {string} label @param {Attrs} attrs @param {Child} [hint] */
export function textArea(label, attrs, hint) {
  return field(label, h('textarea', { rows: 4, spellcheck: 'false', ...attrs }), hint);
}

/** @param {string} label @param {(string | {value: string, label: string})[]} options @param {Attrs} attrs @param {Child} [hint] */
export function selectField(label, options, attrs, hint) {
  const items = options.map((o) => (typeof o === 'string' ? { value: o, label: o } : o));
  return field(label, h('select', { 'aria-label': label, ...attrs }, items.map((o) => h('option', { key: o.value, value: o.value }, o.label))), hint);
}

/** @param {string} label @param {Attrs} attrs */
export function checkbox(label, attrs) {
  return h('label', { class: 'checkbox', key: label }, h('input', { type: 'checkbox', ...attrs }), label);
}

/** @type {WeakMap<EventTarget, number>} */
const timers = new WeakMap();

/** A box that filters a list, shortly after typing pauses. @param {string} label @param {string | null} value @param {(value: string) => void} onChange */
export function searchBox(label, value, onChange) {
  return h('input', {
    type: 'search', class: 'search-box', placeholder: label, 'aria-label': label, value: value ?? '', autocomplete: 'off', spellcheck: 'false',
    oninput(event) {
      const el = /** @type {Element} */ (event.currentTarget), text = valueOf(event);
      clearTimeout(timers.get(el));
      timers.set(el, setTimeout(() => el.isConnected && onChange(text), 150));
    },
  });
}

/** The values of a form's named controls. A checkbox that is not ticked is absent. @param {HTMLFormElement} form @returns {Record<string, string>} */
export function formValues(form) {
  return Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, String(value)]));
}
