// A textarea with line numbers, and with marks on the lines that have errors or warnings.
import { h, render } from '../../lib/dom.js';

const marksMax = 200;

/** @param {{onInput: (text: string) => void, onSubmit: () => void}} listeners onSubmit is Ctrl+Enter */
export function createEditor({ onInput, onSubmit }) {
  const numbers = h('pre', { class: 'deploy-numbers', 'aria-hidden': true });
  const marks = h('div', { class: 'deploy-marks', 'aria-hidden': true });
  /** @type {API.Fault[]} */
  let faults = [];
  /** @type {string[]} */
  let lines = [];
  /** @type {HTMLTextAreaElement} */
  const area = h('textarea', {
    wrap: 'off', spellcheck: 'false', autocapitalize: 'off', autocomplete: 'off',
    oninput() {
      faults = following(faults, lines, area.value.split('\n'));
      draw();
      onInput(area.value);
    },
    onscroll: follow,
    onkeydown(event) { // Tab is left to the browser, so that the keyboard can leave
      if (event.key !== 'Enter' || event.isComposing) return;
      if (event.ctrlKey || event.metaKey) {
        event.preventDefault();
        onSubmit();
        return;
      }
      const before = area.value.slice(0, area.selectionStart);
      const indent = /^[ \t]*/.exec(before.slice(before.lastIndexOf('\n') + 1))?.[0];
      // The only way to insert text that Undo knows of.
      if (indent && document.execCommand('insertText', false, `\n${indent}`)) event.preventDefault();
    },
  });
  const el = h('div', { class: 'deploy-editor' }, marks, numbers, area);

  function follow() {
    el.style.setProperty('--top', `${area.scrollTop}px`);
    el.style.setProperty('--left', `${area.scrollLeft}px`);
  }

  function draw() {
    const before = lines.length;
    lines = area.value.split('\n');
    if (lines.length !== before) numbers.textContent = lines.map((_, i) => i + 1).join('\n');
    el.style.setProperty('--digits', String(Math.max(2, String(lines.length).length)));
    const worst = new Map([...faults].reverse().map((f) => [f.line ?? 0, f])); // the first of each line
    render(marks, [...worst].filter(([line]) => line > 0).map(([line, f]) =>
      h('div', { key: line, class: ['deploy-mark', f.severity], 'data-line': line, style: { '--line-number': line, '--columns': lines[line - 1]?.length ?? 0 } },
        h('span', null, f.message))));
  }

  return {
    el,

    /** @param {API.File} file */
    open(file) {
      area.ariaLabel = `Text of ${file.name}`;
      area.value = file.text;
      area.setSelectionRange(0, 0);
      area.scrollTo(0, 0);
      draw();
    },

    /** @param {API.Fault[]} found those of the open file, the worst first */
    mark(found) {
      faults = found.slice(0, marksMax);
      draw();
    },

    /** Selects the place of a fault, whose columns count bytes. @param {{line?: number, column?: number, endColumn?: number}} place */
    goTo({ line = 1, column = 1, endColumn }) {
      const start = lines.slice(0, line - 1).reduce((sum, text) => sum + text.length + 1, 0);
      const bytes = new TextEncoder().encode(lines[line - 1] ?? '');
      const offset = (/** @type {number} */ c) => start + new TextDecoder().decode(bytes.subarray(0, c - 1)).length;
      area.focus();
      area.setSelectionRange(offset(column), offset(endColumn ?? column));
      area.scrollTop = (line - 0.5) * parseFloat(getComputedStyle(area).lineHeight) - area.clientHeight / 2;
    },
  };
}

/** Moves marks along with their lines, and drops those of edited lines. @param {API.Fault[]} faults @param {string[]} before @param {string[]} after */
function following(faults, before, after) {
  const shift = after.length - before.length;
  const changed = before.findIndex((text, i) => text !== after[i]);
  return faults.flatMap((f) => {
    const at = (f.line ?? 0) - 1;
    if (changed < 0 || at < changed) return [f];
    return before[at] === after[at + shift] ? [{ ...f, line: at + shift + 1 }] : [];
  });
}
