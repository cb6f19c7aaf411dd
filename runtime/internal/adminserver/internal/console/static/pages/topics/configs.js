import { get, post } from '../../lib/api.js';
import { formDialog } from '../../lib/dialog.js';
import { h, render } from '../../lib/dom.js';
import { checkbox, searchBox, textField } from '../../lib/form.js';
import { bytes, duration } from '../../lib/format.js';
import { poll } from '../../lib/poll.js';
import { needsAdmin } from '../../lib/session.js';
import { table } from '../../lib/table.js';
import { badge, button, errorState, loading, notice, toast } from '../../lib/ui.js';

/** A value, with what it means in a larger unit. @param {string} name @param {string} value */
function shown(name, value) {
  const n = Number(value);
  let meaning = '';
  if (/\.(ms|bytes)$/.test(name) && value) {
    if (n === -1 || n > Number.MAX_SAFE_INTEGER) meaning = 'no limit';
    else if (n >= 1000) meaning = name.endsWith('.ms') ? duration(n / 1000) : bytes(n);
  }
  return [value ? h('span', { class: 'mono break' }, value) : h('span', { class: 'muted' }, 'empty'), meaning && [' ', h('span', { class: 'muted nowrap' }, meaning)]];
}

/** @param {import('./topic.js').TabContext} context */
export function mountConfigs({ page, topic, root, signal }) {
  /** @type {API.TopicConfig[] | undefined} */
  let configs;
  /** @type {unknown} */
  let error;

  /** @param {API.TopicConfig} c */
  function edit(c) {
    const deletes = /^(retention\.|cleanup\.policy)/.test(c.name);
    return formDialog({
      title: c.name, submit: 'Save',
      fields: [
        h('p', null, c.doc),
        deletes && notice('warn', 'Records that the new value no longer keeps are deleted, and cannot be brought back.'),
        textField('Value', { name: 'value', value: c.value, class: 'mono' }, c.values && `Of: ${c.values.join(', ')}.`),
        c.source === 'topic' && checkbox(`Remove the override, and use ${c.default || 'the empty default'}`, { name: 'reset' }),
      ],
      async onSubmit({ value, reset }) {
        await post('/api/v1/topic/configs', reset ? { topic, reset: [c.name] } : { topic, set: { [c.name]: value } });
        toast(`${reset ? 'Reset' : 'Set'} ${c.name}`, 'ok');
        poller.refresh();
      },
    });
  }

  function draw() {
    const search = page.query.get('config') ?? '';
    const rank = (/** @type {API.TopicConfig} */ c) => (c.source === 'topic' ? 0 : c.noEffect || c.readOnly ? 2 : 1);
    render(root,
      h('div', { class: 'toolbar' }, searchBox('Filter by name', search, (config) => page.setQuery({ config }))),
      errorState(error, poller.refresh),
      !configs ? !error && loading() : table({
        label: 'Configs', key: (c) => c.name, empty: 'No config has that in its name.',
        rows: configs.filter((c) => c.name.includes(search.toLowerCase())).sort((a, b) => rank(a) - rank(b)),
        columns: [
          { label: 'Name', cell: (c) => h('span', { title: c.doc }, c.name, c.noEffect && [' ', badge('no effect')]) },
          { label: 'Value', cell: (c) => shown(c.name, c.value) },
          { label: 'Set by', cell: (c) => (c.source === 'topic' ? badge('override', 'info') : h('span', { class: 'muted' }, c.source)) },
          { label: 'Default', wide: true, cell: (c) => c.source === 'topic' && shown(c.name, c.default) },
          { label: 'Actions', hideLabel: true, numeric: true, cell: (c) => !c.readOnly && button('Edit', () => edit(c), { small: true, label: `Edit ${c.name}`, disabled: needsAdmin() }) },
        ],
      }));
  }

  const poller = poll(async (polling) => {
    configs = (await get('/api/v1/topic/configs', { topic }, { signal: polling })) ?? [];
    error = undefined;
    draw();
  }, { signal, every: 15_000, onError: (e) => { error = e; draw(); } });
  draw();
  return draw;
}
