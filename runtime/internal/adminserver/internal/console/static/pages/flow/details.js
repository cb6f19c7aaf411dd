// A component's settings and log. Each read is audited, so they are loaded on demand and not polled.
import { aborted, get } from '../../lib/api.js';
import { h } from '../../lib/dom.js';
import { clip, dateTime, plural, time } from '../../lib/format.js';
import { needsAdmin } from '../../lib/session.js';
import { button, errorState, facts, loading, panel } from '../../lib/ui.js';

/** @param {string} path @param {AbortSignal} signal @param {() => void} redraw */
export function componentDetails(path, signal, redraw) {
  /** @type {{data?: API.ComponentDetails, error?: unknown}} */
  let state = {};
  let node = '';

  async function refresh() {
    const asked = node;
    const next = await get('/api/v1/component/details', { path, node }, { signal }).then((data) => ({ data, error: undefined }), (error) => ({ error }));
    if (asked !== node || aborted(next.error)) return;
    state = next;
    redraw();
  }

  /** @param {string[]} nodes where it runs; the first is shown, for as long as it runs there */
  function draw(nodes) {
    if (needsAdmin()) return panel('Settings and log', null, h('p', { class: 'empty' }, needsAdmin()));
    if (!nodes.includes(node)) {
      [node, state] = [nodes[0], {}];
      refresh();
    }
    const { data, error } = state;
    if (!data) return panel(`Settings and log on ${node}`, null, errorState(error, refresh) ?? loading());
    return h('div', { class: 'flow-details', key: 'details' },
      panel(`Settings on ${node}`, { actions: h('span', { class: 'muted', title: data.definedAt }, data.definedAt.replace(/.*\//, '')) }, settings(data.settings ?? [])),
      panel(`Log on ${node}`, { actions: button('Refresh', refresh, { small: true }) }, data.log?.length
        ? h('ol', { class: 'flow-log mono', tabindex: 0, 'aria-label': 'Log, newest first' }, data.log.toReversed().map(logLine))
        : h('p', { class: 'empty' }, 'It has logged nothing lately.')));
  }

  return { draw, refresh };
}

/** @param {API.ComponentSetting[]} all */
function settings(all) {
  /** @param {API.ComponentSetting[]} some */
  const list = (some) => facts(some.map((s) => [s.name, h('code', null, clip(s.value, 2000))]));
  const defaults = all.filter((s) => s.default);
  return [list(all.filter((s) => !s.default)), defaults.length > 0 && h('details', null, h('summary', { class: 'muted' }, plural(defaults.length, 'default')), list(defaults))];
}

/** @param {string} line in slog's text format */
function logLine(line) {
  const [, at, level, message, rest] = /^time=(\S+) level=(\S+) msg=("(?:[^"\\]|\\.)*"|\S+)(.*)$/s.exec(line) ?? [];
  if (!at) return h('li', null, line);
  return h('li', null, h('time', { class: 'muted', title: dateTime(at) }, time(at)), ' ',
    h('strong', { class: { ERROR: 'text-bad', WARN: 'text-warn' }[level] }, `${level} ${message.replace(/^"|"$/g, '')}`),
    rest.replace(/^( (node|agent|source|channel|sink)=[\w.-]+(?= |$))+/, '')); // the page says these
}
