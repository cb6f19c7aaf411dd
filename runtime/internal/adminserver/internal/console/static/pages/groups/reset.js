// The dialog that resets a group's offsets. It sends back the previewed offsets, not the target.
import { get, post } from '../../lib/api.js';
import { openDialog } from '../../lib/dialog.js';
import { h, render } from '../../lib/dom.js';
import { formValues, selectField, textField } from '../../lib/form.js';
import { count, plural } from '../../lib/format.js';
import { table } from '../../lib/table.js';
import { button, errorState, notice, toast } from '../../lib/ui.js';
import { offset } from './cells.js';

const limit = 8;
const modes = [
  { value: 'earliest', label: 'Earliest' }, { value: 'latest', label: 'Latest' }, { value: 'time', label: 'A time' },
  { value: 'offset', label: 'An offset' }, { value: 'shift', label: 'Shift by' },
];

/** The target as `sluice group seek --to` takes it. @param {Record<string, string>} values */
function target({ mode, time, position, shift }) {
  if (mode === 'time') return `@${new Date(time).toISOString()}`;
  if (mode === 'shift') return shift.startsWith('-') ? `~${shift.slice(1)}` : `+${shift.replace('+', '')}`;
  return mode === 'offset' ? position : mode;
}

/** @param {string} mode */
function valueField(mode) {
  if (mode === 'time') return textField('Time (local)', { name: 'time', type: 'datetime-local', step: 1, max: '9999-12-31T23:59', required: true });
  if (mode === 'offset') return textField('Offset', { name: 'position', inputmode: 'numeric', pattern: '[0-9]{1,18}', title: 'A whole number', required: true });
  return mode === 'shift' && textField('Records', { name: 'shift', pattern: '[+\\-]?[0-9]{1,18}', placeholder: '-100', title: 'A whole number; negative goes back', required: true });
}

/** How far a partition moves; nothing if it has no committed offset. @param {API.PreviewedOffset} p */
const distance = (p) => (p.before.startsWith('-') ? undefined : BigInt(p.after) - BigInt(p.before));

/** @param {API.PreviewedOffset[]} partitions */
function summary(partitions) {
  let again = 0n, skipped = 0n, first = 0;
  for (const d of partitions.map(distance)) {
    if (d === undefined) first++;
    else if (d < 0n) again -= d;
    else skipped += d;
  }
  const effects = [
    again > 0n && `read ${plural(Number(again), 'record')} again`,
    skipped > 0n && `skip ${plural(Number(skipped), 'unread record')}`,
    first > 0 && `get its first offset in ${plural(first, 'partition')}`,
  ].filter(Boolean);
  return notice(skipped > 0n ? 'warn' : 'info', effects.length ? `The group will ${effects.join(', and ')}.` : 'No offset changes.');
}

/** @param {API.GroupDetail} group @param {() => void} onDone */
export function openReset({ name, topics }, onDone) {
  /** @type {API.PreviewedOffset[] | undefined} */
  let preview;
  /** @type {unknown} */
  let error;
  /** @type {Record<string, string>} */
  let values = { mode: 'earliest', topic: '' };
  let start = 0;
  let edits = 0; // an answer to an earlier state of the form is dropped
  const dialog = openDialog('Reset offsets', { wide: true });

  /** @param {Event} event */
  function edit(event) {
    values = formValues(/** @type {HTMLFormElement} */ (event.currentTarget));
    preview = error = undefined;
    edits++;
    draw();
  }

  /** @param {SubmitEvent} event */
  async function showPreview(event) {
    event.preventDefault();
    edit(event);
    const asked = edits;
    try {
      /** @type {API.ResetPreview} */
      const answer = await get('/api/v1/group/reset/preview', { name, to: target(values), topic: values.topic, partitions: values.partitions }, { signal: dialog.signal });
      if (asked === edits) [preview, start] = [answer.partitions ?? [], 0];
    } catch (e) {
      if (asked === edits) error = e;
    }
    draw();
  }

  async function apply() {
    const partitions = (preview ?? []).map(({ topic, partition, before, after }) => ({ topic, partition, before, after }));
    try {
      await post('/api/v1/group/reset', { name, partitions });
      dialog.close();
      toast(`Reset ${plural(partitions.length, 'partition')}`, 'ok');
    } catch (e) {
      [preview, error] = [undefined, e];
      draw();
    }
    onDone();
  }

  /** @param {API.PreviewedOffset[]} partitions */
  function previewTable(partitions) {
    return table({
      label: 'Preview', rows: partitions.slice(start, start + limit), key: (p) => `${p.topic}/${p.partition}`,
      paging: { offset: start, limit, total: partitions.length, onPage(to) { start = to; draw(); } },
      columns: [
        { label: 'Partition', cell: (p) => `${p.topic}-${p.partition}` },
        { label: 'Now', numeric: true, cell: (p) => offset(p.before) },
        { label: 'New', numeric: true, cell: (p) => h('strong', null, offset(p.after)) },
        { label: 'Change', numeric: true, wide: true, cell: (p) => `${(distance(p) ?? 0n) > 0n ? '+' : ''}${count(distance(p))}` },
        { label: 'New lag', numeric: true, cell: (p) => count(BigInt(p.end) - BigInt(p.after) - BigInt(p.gapOffsets ?? 0)) },
      ],
    });
  }

  function draw() {
    render(dialog.body,
      h('form', { class: 'toolbar groups-reset', 'data-modal': true, oninput: edit, onsubmit: showPreview },
        selectField('Reset to', modes, { name: 'mode', value: values.mode }),
        valueField(values.mode),
        selectField('Topic', [{ value: '', label: 'All with offsets' }, ...(topics ?? [])], { name: 'topic', value: values.topic }),
        values.topic && textField('Partitions', { name: 'partitions', placeholder: 'all, or 0,3', pattern: ' *[0-9]+( *, *[0-9]+)* *', title: 'Numbers with commas between them' }),
        h('button', { type: 'submit', class: ['button', !preview && 'primary'] }, 'Preview')),
      errorState(error),
      preview ? [summary(preview), previewTable(preview)] : !error && h('p', { class: 'muted' }, 'Nothing changes until you apply a preview. Offsets stay between the start and the end of each partition.'),
      h('div', { class: 'dialog-actions' }, button('Cancel', dialog.close), button('Apply', apply, { kind: 'primary', disabled: !preview && 'Preview the reset first.' })));
  }

  draw();
  dialog.body.querySelector('select')?.focus();
}
