// Edits a topology: plan, then apply. Every keystroke is kept as a draft until it is applied or discarded.
import { ApiError, post } from '../../lib/api.js';
import { confirmDialog } from '../../lib/dialog.js';
import { h, keep, render, valueOf } from '../../lib/dom.js';
import { selectField, textField } from '../../lib/form.js';
import { href, navigate } from '../../lib/router.js';
import { needsAdmin } from '../../lib/session.js';
import { badge, button, emptyState, errorState, loading, notice, pageHeader, panel, toast } from '../../lib/ui.js';
import { diffView } from './diff.js';
import { drafts } from './drafts.js';
import { createEditor } from './editor.js';
import { faultList, faultsOf, hostPlanView, pastedMasks, planView, rolloutWait, worstFirst } from './outcome.js';
import { findTopology, howToChange, loadSource, unlessMissing } from './source.js';

/** @typedef {import('../../lib/router.js').Page} Page */
/** @typedef {import('./source.js').Source} Source */
/** @typedef {import('./drafts.js').Draft} Draft */

/** @param {string} name @param {Parameters<typeof pageHeader>[1]} [options] */
const header = (name, options) => pageHeader(`Edit ${name}`, { crumbs: [{ label: 'Deploy', href: href('deploy') }], ...options });

/** @param {Page} page @param {string} name */
export async function mountEdit(page, name) {
  if (needsAdmin()) return render(page.root, header(name), emptyState('Only admins can edit a topology', needsAdmin()));
  render(page.root, header(name), loading());
  try {
    const topology = await findTopology(name, undefined, page.signal);
    const elsewhere = topology && howToChange(topology);
    const deployed = topology && !elsewhere ? await loadSource(name, page) : undefined;
    const draft = drafts.get(name) ?? (deployed && draftOf(deployed));
    if (draft) edit(page, draft, deployed);
    else render(page.root, header(name), elsewhere ?? emptyState(`${name} is not deployed`, h('a', { href: href('deploy') }, 'Start a new topology')));
  } catch (error) {
    const draft = drafts.get(name);
    if (page.signal.aborted) return;
    if (draft) edit(page, draft, undefined, error); // the text stays within reach while the node is not
    else render(page.root, header(name), errorState(error, () => mountEdit(page, name)));
  }
}

/** From the real text, never the masked one. @param {Source} source @returns {Draft} */
function draftOf({ definition, files, revision, version }) {
  return { revision, version, definition: { ...definition, files: files.map(({ name, text }) => ({ name, text })) } };
}

/** @param {Page} page @param {Draft} draft @param {Source | undefined} deployed @param {unknown} [error] */
function edit(page, draft, deployed, error) {
  const { name, files } = draft.definition;
  let file = files.find((f) => f.name === page.query.get('file')) ?? files[0];
  /** @type {API.Fault[]} */
  let faults = [];
  /** @type {API.Plan | undefined} only of the text as it is */
  let plan;
  /** @type {API.Outcome['hosts']} */
  let hosts;
  let stages = '1,10%,100%';
  let busy = '', edits = 0, checkedEdits = 0, stored = true;
  let deployedIsKnown = !error;

  const overtaken = () => deployedIsKnown && (deployed?.revision ?? 'none') !== draft.revision;
  const changed = () => files.length !== deployed?.files.length || files.some((f, i) => f.text !== deployed?.files[i].text);

  function save() {
    if (changed()) stored = drafts.set(draft);
    else drafts.remove(name);
  }

  const editor = createEditor({
    onSubmit: makePlan,
    onInput(text) {
      [file.text, plan] = [text, undefined];
      edits++;
      save();
      draw();
    },
  });

  const mark = () => editor.mark(faults.filter((f) => f.file === file.name));

  /** @param {string | undefined} fileName */
  function show(fileName) {
    const next = files.find((f) => f.name === fileName);
    if (!next || next === file) return;
    file = next;
    editor.open(file);
    mark();
    page.setQuery({ file: file.name });
  }

  /** @param {API.Fault | API.Related} place */
  function goTo(place) {
    show(place.file);
    editor.goTo(place);
  }

  async function refresh() {
    if (deployed || draft.revision !== 'none' || await findTopology(name, undefined, page.signal)) deployed = await loadSource(name, page).catch(unlessMissing);
    deployedIsKnown = true;
    if (overtaken() && !changed()) rebase(); // an apply whose answer was lost
  }

  /** Runs one request at a time, and shows what the node found. @param {string} doing @param {() => Promise<void>} request */
  async function attempt(doing, request) {
    if (busy) return;
    [busy, error, checkedEdits] = [doing, undefined, edits];
    draw();
    try {
      await request();
    } catch (e) {
      [plan, faults] = [undefined, faultsOf(e, files)];
      if (e instanceof ApiError && e.kind === 'conflict') await refresh().catch(() => {});
      error = overtaken() || (faults.length && /** @type {Error} */ (e).message === '') ? undefined : e;
    }
    busy = '';
    if (page.signal.aborted) return;
    mark();
    draw();
    if (faults[0]?.severity === 'error' && faults[0].line && !plan && checkedEdits === edits) goTo(faults[0]);
  }

  function makePlan() {
    return attempt('Planning…', async () => {
      await refresh();
      [plan, faults] = [undefined, pastedMasks(files, deployed?.files ?? [])];
      if (faults.length) return;
      /** @type {API.Outcome} */
      const outcome = await post('/api/v1/plan', draft.definition, { signal: page.signal });
      [plan, faults] = [checkedEdits === edits ? outcome.plan : undefined, worstFirst(outcome.faults ?? [])];
      hosts = outcome.hosts;
    });
  }

  const staged = () => Boolean(hosts?.start ?? hosts?.change);

  function apply() {
    return attempt('Applying… If the new components do not run, the previous version is restored.', async () => {
      const sent = edits;
      const outcome = await post('/api/v1/deploy', draft.definition, { query: { ifRevision: draft.revision, wait: rolloutWait, rollout: staged() && stages } });
      const rolling = Boolean(outcome.hosts?.version);
      toast(rolling ? `Rolling out ${name}` : `Deployed ${name}`, rolling ? 'info' : 'ok');
      if (sent !== edits) { // typed meanwhile: that is a draft of the new version
        deployed = await loadSource(name, {});
        return rebase();
      }
      drafts.remove(name);
      if (!page.signal.aborted) navigate(rolling ? 'hosts' : ['deploy', name]);
    });
  }

  function rebase() {
    [draft.revision, draft.version, plan] = [deployed?.revision ?? 'none', deployed?.version, undefined];
    if (deployed) draft.definition = { ...deployed.definition, files };
    save();
    draw();
  }

  async function discard() {
    if (!await confirmDialog({ title: 'Discard the draft', message: `Your changes to ${name} are lost.`, confirm: 'Discard' })) return;
    drafts.remove(name);
    navigate(deployed ? ['deploy', name] : 'deploy');
  }

  function conflict() {
    const what = !deployed ? `undeployed ${name}` : deployed.version ? `deployed version ${deployed.version} of ${name}` : `deployed another ${name}`;
    return notice('bad', h('div', { class: 'error-state deploy-conflict' },
      h('span', null, `Someone has ${what} since you began. `, deployed && 'Applying your draft would undo their change: compare them below, and copy what should stay.'),
      button('Continue with my draft', rebase, { small: true })));
  }

  function result() {
    if (busy) return loading(busy);
    if (!plan && !faults.length) {
      return h('p', { class: 'muted' }, 'Plan (Ctrl+Enter) checks the files and shows what would start, restart and stop. It changes nothing.');
    }
    return [
      checkedEdits !== edits && h('p', { class: 'muted' }, 'The text has changed since. Plan again.'),
      faults.length > 0 && faultList(faults, goTo),
      plan && (!hosts || plan.changes?.length ? planView(plan) : null),
      plan && hosts && hostPlanView(hosts),
      plan && staged() && textField('Rollout stages', { value: stages, oninput: (event) => { stages = valueOf(event); } },
        'It goes on while the updated hosts are healthy. Empty updates all at once.'),
    ];
  }

  function draw() {
    const cannotApply = overtaken() ? 'Someone else has changed the topology.' : plan ? busy !== '' : 'Plan first, to see what will change.';
    render(page.root,
      header(name, {
        summary: [draft.revision === 'none' ? 'new ' : draft.version && `from version ${draft.version} `, changed() && badge('draft', 'info')],
        actions: [
          changed() ? button('Discard', discard, { kind: 'quiet' }) : h('a', { class: 'button quiet', href: href(['deploy', name]) }, 'Close'),
          button('Plan', makePlan, { kind: plan ? undefined : 'primary', disabled: busy !== '' }),
          button('Apply', apply, { kind: 'primary', disabled: cannotApply }),
        ],
      }),
      overtaken() && conflict(),
      !stored && notice('warn', 'The browser has no room for this draft, so a reload would lose it.'),
      errorState(error),
      h('div', { class: 'deploy-edit' },
        h('div', { class: 'stack' },
          files.length > 1 && selectField('File', files.map((f) => f.name), { value: file.name, onchange: (event) => show(valueOf(event)) }),
          keep(editor.el)),
        h('div', { class: 'stack' },
          panel('Plan', null, result()),
          deployed && (plan || overtaken()) && panel(`Changes to ${deployed.version ? `version ${deployed.version}` : 'what is deployed'}`, { key: 'changes' },
            diffView(deployed.files, files, false)))));
  }

  page.onQuery(() => {
    show(page.query.get('file') ?? files[0].name);
    draw();
  });
  editor.open(file);
  draw();
}
