// One topology: its files, and its history with the changes between versions.
import { get, post } from '../../lib/api.js';
import { confirmDialog, formDialog } from '../../lib/dialog.js';
import { h, render, valueOf } from '../../lib/dom.js';
import { checkbox, selectField } from '../../lib/form.js';
import { ago, dateTime } from '../../lib/format.js';
import { poll } from '../../lib/poll.js';
import { href, navigate, withQuery } from '../../lib/router.js';
import { needsAdmin } from '../../lib/session.js';
import { table } from '../../lib/table.js';
import { badge, button, emptyState, errorState, facts, loading, notice, pageHeader, panel, toast } from '../../lib/ui.js';
import { rolloutPanel } from '../hosts/rollouts.js';
import { diffView, fileView } from './diff.js';
import { drafts } from './drafts.js';
import { stateOf } from './list.js';
import { planView, rolloutWait, worstFirst } from './outcome.js';
import { findTopology, howToChange, loadSource, nodesOf, ownerOf, unlessMissing } from './source.js';

/** @typedef {import('./source.js').Source} Source */

/** The query's `version` is shown, by default the one that `node` runs or else the deployed one, as changes from `base` if that is set. @param {import('../../lib/router.js').Page} page @param {string} name */
export function mountTopology(page, name) {
  /** @type {{topology?: API.NodeTopology, versions: API.Version[], shown?: Source, base?: Source, runs?: number, rollouts: API.FleetRollout[]} | undefined} */
  let state;
  /** @type {unknown} */
  let error;
  let masked = true;
  /** @type {API.Definition[] | undefined} those of the edge host in the URL, which gives them only masked */
  let onHost;
  /** @type {Map<string, Source>} since every read of a definition is audited */
  const sources = new Map();

  /** @param {API.NodeTopology | undefined} topology @param {number | undefined} version */
  async function source(topology, version) {
    const key = version ? String(version) : `${topology?.node} ${topology?.since}`;
    if (!sources.has(key)) sources.set(key, await loadSource(name, { node: ownerOf(topology), version, signal: page.signal }));
    return sources.get(key);
  }

  /** @param {AbortSignal} signal */
  async function load(signal) {
    const node = page.query.get('node') ?? undefined, topology = await findTopology(name, node, signal);
    const fleet = topology?.selectors && await get('/api/v1/fleet', { name: node, topology: name }, { signal });
    const runs = node ? fleet?.hosts?.[0]?.topologies?.find((t) => t.name === name)?.version : undefined;
    const rollouts = fleet?.rollouts?.filter((r) => r.topology === name && r.state !== 'done') ?? [];
    /** @type {API.Version[]} */
    const versions = ownerOf(topology) ? [] : (await get('/api/v1/topology/history', { name }, { signal }).catch(unlessMissing) ?? []).reverse();
    const wanted = (/** @type {string} */ key) => versions.find((v) => !v.gone && String(v.version) === page.query.get(key))?.version;
    const version = wanted('version') ?? (versions.find((v) => v.version === (runs || topology?.version)) ?? versions.find((v) => !v.gone))?.version, base = wanted('base');
    if (!topology && !versions.length && node && !needsAdmin()) onHost ??= await get('/api/v1/debug/definitions', { node }, { signal }).catch(unlessMissing) ?? [];
    const readable = !needsAdmin() && (topology || version);
    state = { topology, versions, runs, rollouts, shown: readable ? await source(topology, version) : undefined, base: readable && base ? await source(topology, base) : undefined };
    error = undefined;
    draw();
  }

  const poller = poll(load, { signal: page.signal, every: 3000, onError: (e) => { error = e; draw(); } });

  /** @param {number} version */
  async function rollBack(version) {
    const topology = state?.topology;
    const [current, target] = await Promise.all([topology && source(topology, topology.version), source(topology, version)]);
    if (!target) return;
    const plan = await post('/api/v1/topology/rollback/plan', { name, version }).then(
      (/** @type {API.RolledBack} */ back) => [planView(back.plan), back.notRestored?.map((what) => notice('warn', `Not restored: ${what}`))],
      (e) => notice('warn', `This rollback would be refused: ${e.message || worstFirst(e.faults).at(0)?.message}`));
    await formDialog({
      title: `Roll ${name} back to version ${version}`, submit: 'Roll back', danger: true, wide: true,
      fields: [
        h('div', { class: 'stack' }, plan),
        h('div', { class: 'stack' }, diffView(current?.files ?? [], target.files, masked)),
      ],
      async onSubmit() {
        if ((await findTopology(name, undefined, page.signal))?.version !== topology?.version) {
          throw new Error(`Someone has changed ${name} meanwhile. Cancel, and look at its history again.`);
        }
        await post('/api/v1/topology/rollback', { name, version }, { query: { wait: rolloutWait } });
        if (topology?.selectors) return navigate('hosts'); // where its rollout goes on
        toast(`Rolled ${name} back to version ${version}`, 'ok');
        page.setQuery({ version: '', base: '' });
      },
    });
  }

  /** @param {API.NodeTopology} t */
  async function undeploy(t) {
    const done = await confirmDialog({
      title: `Undeploy ${name}`, confirm: 'Undeploy', typed: name,
      message: ['Its agents stop. Its topics and the events in its durable channels stay. ',
        t.version ? 'A rollback deploys it again.' : howToChange(t) && `It returns when ${t.node} restarts with the same command line.`],
      action: () => post('/api/v1/undeploy', { name }, { query: { node: ownerOf(t) } }),
    });
    if (!done) return;
    toast(`Undeployed ${name}`, 'ok');
    if (t.version) poller.refresh();
    else navigate('deploy');
  }

  /** @param {API.NodeTopology} t */
  async function reload(t) {
    try {
      await post('/api/v1/reload', { name }, { query: { node: t.node } });
      toast(`Reloaded ${name}`, 'ok');
    } catch (e) {
      throw new Error(`Not reloaded: ${/** @type {Error} */ (e).message || 'the files have errors'}`, { cause: e });
    } finally {
      poller.refresh();
    }
  }

  /** @param {API.NodeTopology} t */
  function actions(t) {
    const disabled = needsAdmin();
    return [
      button('Undeploy', () => undeploy(t), { kind: 'danger', disabled }),
      howToChange(t)
        ? button('Reload', () => reload(t), { disabled })
        : button(drafts.get(name) ? 'Continue the draft' : 'Edit', () => navigate(['deploy', name, 'edit']), { kind: 'primary', disabled }),
    ];
  }

  /** The newest version is what was asked for, which a node may have rejected. @param {API.Version} v */
  function newestBadge(v) {
    const t = state?.topology;
    return t && (t.down || t.version !== v.version) ? badge(`not running on ${t.node}`, 'warn') : badge('current', t?.notRunning ? 'bad' : 'ok');
  }

  /** @param {API.Version[]} versions newest first @param {number | undefined} selected */
  function history(versions, selected) {
    const previous = (/** @type {API.Version} */ v) => versions.find((o) => !o.gone && o.version < v.version)?.version;
    return panel('History', null, table({
      label: 'Versions', rows: versions, key: (v) => v.version, rowClass: (v) => v.version === selected && 'selected',
      columns: [
        {
          label: 'Version', class: 'nowrap',
          cell: (v) => (v.gone || needsAdmin() ? `v${v.version}` : h('a', { href: withQuery({ version: v.version, base: previous(v) ?? '' }) }, `v${v.version}`)),
        },
        {
          label: 'When',
          cell: (v) => [
            h('span', { title: `${dateTime(v.at)}, through ${v.by}` }, ago(v.at)),
            v.author && h('span', { class: 'muted' }, ` by ${v.author}`),
            (v.gone || v.back) && h('span', { class: 'muted' }, v.gone ? ', undeployed' : `, back to v${v.back}`),
          ],
        },
        {
          label: 'Actions', hideLabel: true, numeric: true,
          cell: (v) => !v.gone && (v === versions[0] ? newestBadge(v)
            : button('Roll back', () => rollBack(v.version), { small: true, disabled: needsAdmin(), label: `Roll back to version ${v.version}` })),
        },
      ],
    }));
  }

  /** @param {NonNullable<typeof state>} shownState */
  function definition({ shown, base, versions }) {
    if (!shown) return panel('Definition', null, emptyState('Only admins can see the files', 'A definition may hold passwords and keys.'));
    const others = versions.filter((v) => !v.gone && v.version !== shown.version).map((v) => ({ value: String(v.version), label: `Changes from v${v.version}` }));
    return panel(shown.version ? `Version ${shown.version}` : 'Definition', {
      key: 'definition',
      actions: [
        [...shown.files, ...base?.files ?? []].some((f) => f.masked !== f.text) && checkbox('Show secrets', { checked: !masked, onchange() { masked = !masked; draw(); } }),
        others.length > 0 && h('div', { class: 'deploy-view' }, selectField('View', [{ value: '', label: 'Whole files' }, ...others],
          { key: shown.version, value: String(base?.version ?? ''), onchange: (event) => page.setQuery({ version: shown.version, base: valueOf(event) }) })),
      ],
    }, base ? diffView(base.files, shown.files, masked) : shown.files.map((f) => fileView(f, masked)));
  }

  function notInCluster() {
    const files = onHost?.find((d) => d.name === name)?.files;
    return files ? panel(`Files on ${page.query.get('node')}`, null, files.map((f) => fileView(f, false)))
      : emptyState(`${name} is not deployed`, page.query.has('node') && needsAdmin() && 'Only admins can see a host’s own files.', h('a', { href: href('deploy') }, 'See what is'));
  }

  function draw() {
    const t = state?.topology;
    render(page.root,
      pageHeader(name, {
        crumbs: [{ label: 'Deploy', href: href('deploy') }], actions: t && actions(t),
        summary: t ? stateOf(t) : state?.versions.length ? badge('undeployed') : null,
      }),
      errorState(error, poller.refresh),
      t?.reloadError && notice(t.down ? 'bad' : 'warn',
        h('strong', null, t.down ? `It does not run on ${t.node}.` : `${t.node} rejected a change; the version before it is still running.`), h('pre', null, t.reloadError)),
      t?.notRunning && notice('bad', h('strong', null, 'These components do not run:'), h('pre', null, t.notRunning.join('\n'))),
      t && howToChange(t),
      state && rolloutPanel(state.rollouts),
      state?.runs && state.runs !== t?.version ? notice('info', `${page.query.get('node')} runs version ${state.runs}.`) : null,
      !state ? !error && loading()
        : !t && !state.versions.length ? notInCluster()
          : h('div', { class: 'deploy-topology' }, definition(state),
            h('div', { class: 'stack' }, t && about(t), state.versions.length > 0 && history(state.versions, state.shown?.version))));
  }

  page.onQuery(poller.refresh);
  draw();
}

/** @param {API.NodeTopology} t */
function about(t) {
  /** @param {string[] | null | undefined} names @param {(name: string) => string} to */
  const links = (names, to) => names?.map((n, i) => [i > 0 && ', ', h('a', { href: to(n) }, n)]) ?? '–';
  return panel('About', null, facts([
    ['Agents', links(t.agents, (q) => href('flow', { q }))],
    ['Topics', links(t.topics, (topic) => href(['topics', topic]))],
    ['Runs on', nodesOf(t).join(', ') || '–'],
    ['Deployed', dateTime(t.since)],
  ]));
}
