// The drawer with one letter, and the dialog that edits it.
import { aborted, get, post, save } from '../../lib/api.js';
import { bytesOf, hex, hexDump, hexToBase64, indented, isJSON, textOf, visible } from '../../lib/bytes.js';
import { formDialog, openDrawer } from '../../lib/dialog.js';
import { h, render } from '../../lib/dom.js';
import { textArea } from '../../lib/form.js';
import { bytes, clip, count, dateTime } from '../../lib/format.js';
import { schemaNotice } from '../../lib/records.js';
import { button, errorState, facts, loading, notice, panel, segmented } from '../../lib/ui.js';
import { purge, redrive } from './actions.js';

/** How much of a body is shown, and can be edited here. */
const bodyMax = 64 * 1024;
const headersMax = 200;
const views = [{ id: 'text', label: 'Text' }, { id: 'json', label: 'JSON' }, { id: 'hex', label: 'Hex' }];

/** The body for people: as JSON if its schema decodes it. @param {API.DeadLetter} letter @returns {API.RecordBytes} */
export function shownBody(letter) {
  const { decoded, schema } = letter;
  return decoded ? { text: decoded, size: letter.bodyBytes, truncated: decoded.endsWith('…'), schema } : { ...bodyOf(letter), schema };
}

/** A letter's body in the form of a record's value. @param {API.DeadLetter} letter @returns {API.RecordBytes} */
function bodyOf({ body = '', bodyBytes: size }) {
  const received = bytesOf({ base64: body, size }), truncated = received.length < size;
  try {
    return { size, truncated, text: new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(received) };
  } catch {
    return { size, truncated, base64: body };
  }
}

/** @param {API.DeadLetterQueue} queue @param {string} id @param {() => void} onChange */
export function openLetter(queue, id, onChange) {
  const drawer = openDrawer(`Letter ${clip(id, 32)}`, loading());
  const place = { node: queue.node, queue: queue.name, id, unredacted: '' };
  let view = '';
  const load = () => get('/api/v1/dlq/letter', { ...place, maxBody: bodyMax }, { signal: drawer.signal })
    .then(draw, (error) => aborted(error) || render(drawer.body, errorState(error)));

  /** @param {typeof redrive} action */
  async function remove(action) {
    if (!await action(queue, { ids: [id] })) return;
    drawer.close();
    onChange();
  }

  async function download() {
    /** @type {API.DeadLetter} */
    const whole = await get('/api/v1/dlq/letter', place);
    save(`${id}.bin`, new Blob([bytesOf({ base64: whole.body, size: whole.bodyBytes })]));
  }

  const withheldNotice = () => notice('info', h('div', { class: 'row' },
    h('span', { class: 'grow' }, 'This event has not passed its source’s masking, and may hold secrets. Showing it is audited.'),
    button('Show the event', () => { place.unredacted = 'true'; return load(); }, { small: true })));

  /** @param {API.DeadLetter} letter */
  function draw(letter) {
    const body = view === 'hex' ? bodyOf(letter) : shownBody(letter), headers = Object.entries(letter.headers ?? {});
    const as = view || (body.base64 ? 'hex' : isJSON(body) ? 'json' : 'text'), asJSON = as === 'json' && isJSON(body);
    const damaged = letter.code === 'damaged_line' && 'A damaged line is not an event.';
    const withheld = letter.withheld && 'Show the event first.';
    const tooLarge = (bodyOf(letter).truncated || JSON.stringify(headers).length > bodyMax) && `It is larger than ${bytes(bodyMax)}: use sluice dlq edit.`;
    render(drawer.body,
      h('div', { class: 'row' },
        button('Redrive', () => remove(redrive), { kind: 'primary', disabled: damaged }),
        button('Edit', async () => { if (await edit(queue, letter)) { onChange(); await load(); } }, { disabled: damaged || withheld || tooLarge }),
        button('Purge', () => remove(purge), { kind: 'danger' })),
      facts([
        ['Time', dateTime(letter.time, { ms: true })],
        letter.sink ? ['Sink', letter.sink] : ['Interceptor', letter.interceptor ?? '–'],
        ['Code', visible(letter.code)], ['Reason', h('span', { class: 'break' }, visible(letter.reason))], ['Redrives', count(letter.redrives)],
        letter.edited ? ['Edited', dateTime(letter.edited)] : null,
      ]),
      withheld ? withheldNotice() : panel(['Body ', h('span', { class: 'muted' }, bytes(body.size))], {
        key: 'body',
        actions: [segmented('Show the body as', views, as, (chosen) => { view = chosen; draw(letter); }), button('Download', download, { small: true })],
      },
      schemaNotice(body.schema),
      body.truncated && notice('info', `These are the first ${bytes(bodyMax)}. Download has all of it.`),
      as === 'json' && !asJSON && notice('warn', 'This is no JSON object or array, so it is shown as text.'),
      h('pre', { class: ['dlq-body', as === 'hex' && 'hex'], tabindex: 0, role: 'group', 'aria-label': 'Body' },
        as === 'hex' ? hexDump(bytesOf(body)) : asJSON ? indented(body.text ?? '') : textOf(body))),
      headers.length > 0 && panel('Headers', null,
        facts(headers.slice(0, headersMax).map(([key, value]) => [clip(visible(key), 100), h('span', { class: 'mono break' }, clip(visible(value), 1000))])),
        headers.length > headersMax && h('p', { class: 'muted' }, `${count(headers.length - headersMax)} more are not shown.`)));
  }

  load();
  return drawer;
}

/** Sends only what was changed, so that the rest keeps its exact bytes. @param {API.DeadLetterQueue} queue @param {API.DeadLetter} letter */
function edit(queue, letter) {
  const body = bodyOf(letter), before = letter.headers ?? {};
  const asHex = Boolean(body.base64) || /\r/.test(body.text ?? ''); // a text area would change line ends
  const text = asHex ? hex(bytesOf(body)) : body.text ?? '';
  return formDialog({
    title: `Edit letter ${letter.id}`, submit: 'Save', wide: true,
    fields: [
      textArea(asHex ? 'Body, in hex' : 'Body', { name: 'body', class: 'mono', rows: 10, value: text }),
      textArea('Headers', { name: 'headers', class: 'mono', rows: 5, value: JSON.stringify(before, null, 2) }, 'A JSON object of strings.'),
    ],
    onSubmit(values) {
      const after = parseHeaders(values.headers), typed = values.body.replaceAll('\r\n', '\n');
      const digits = asHex ? typed : hex(new TextEncoder().encode(typed));
      return post('/api/v1/dlq/edit', {
        queue: queue.name, id: letter.id, body: typed === text ? undefined : hexToBase64(digits),
        setHeaders: Object.fromEntries(Object.entries(after).filter(([key, value]) => before[key] !== value)),
        removeHeaders: Object.keys(before).filter((key) => !Object.hasOwn(after, key)),
      }, { query: { node: queue.node } });
    },
  });
}

/** @param {string} text @returns {Record<string, string>} */
function parseHeaders(text) {
  let headers;
  try {
    headers = JSON.parse(text.trim() || '{}');
  } catch {
    headers = undefined;
  }
  if (typeof headers !== 'object' || !headers || Array.isArray(headers) || Object.values(headers).some((v) => typeof v !== 'string')) {
    throw new Error('The headers must be a JSON object of strings, as in {"host": "web1"}.');
  }
  return headers;
}
