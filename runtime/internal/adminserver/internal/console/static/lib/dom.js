// Builds elements, and updates a part of the page in place. Strings always become text nodes.

/** @typedef {Node | string | number | null | undefined | false} Leaf */
/** @typedef {Leaf | readonly (Leaf | readonly (Leaf | readonly Leaf[])[])[]} Child */
/**
 * Attributes by their HTML names. `true` sets an empty attribute; `false`, null and undefined set none, except that
 * `aria-*` keep "true" and "false". `onclick` and the like are listeners. `class` may be an array, `style` is an object,
 * and `key` identifies an element among its siblings for {@link render}.
 * @typedef {{[name: string]: unknown} & {[K in keyof HTMLElementEventMap as `on${K}`]?: ((event: HTMLElementEventMap[K]) => unknown) | false}} Attrs
 */

/** @type {WeakMap<EventTarget, Record<string, Function>>} */
const listeners = new WeakMap();
/** @type {WeakMap<Node, string>} */
const keys = new WeakMap();
/** @type {WeakMap<Node, Element>} the element that a placeholder from keep() stands for */
const kept = new WeakMap();
/** @type {WeakSet<Node>} */
const keptElements = new WeakSet();
/** @type {WeakMap<Node, {value?: unknown, checked?: unknown, open?: unknown}>} what the latest render asked for */
const rendered = new WeakMap();

/** @param {Event} event */
function dispatch(event) {
  if (event.currentTarget) listeners.get(event.currentTarget)?.[event.type]?.(event);
}

/** @param {Element} el @param {Record<string, Function>} handlers */
function listen(el, handlers) {
  listeners.set(el, handlers);
  for (const type of Object.keys(handlers)) el.addEventListener(type, dispatch);
}

/** @param {readonly unknown[]} children @returns {Node[]} */
function nodes(children) {
  return children.flat(Infinity)
    .filter((c) => c !== null && c !== undefined && c !== false && c !== '')
    .map((c) => (c instanceof Node ? c : document.createTextNode(String(c))));
}

/**
 * @template {HTMLElement | SVGElement} T
 * @param {T} el @param {Attrs | null | undefined} attrs @param {Child[]} children
 */
function build(el, attrs, children) {
  /** @type {Record<string, Function>} */
  const handlers = {};
  for (const [name, value] of Object.entries(attrs ?? {})) {
    if (value === null || value === undefined || (value === false && !name.startsWith('aria-'))) continue;
    if (name.startsWith('on')) {
      if (typeof value === 'function') handlers[name.slice(2)] = value;
    } else if (name === 'key') {
      keys.set(el, String(value));
    } else if (name === 'style') {
      // The CSP forbids style attributes, and allows the CSSOM.
      for (const [property, v] of Object.entries(value)) el.style.setProperty(property, String(v));
    } else if (name === 'class' && Array.isArray(value)) {
      el.setAttribute(name, value.filter(Boolean).join(' '));
    } else {
      el.setAttribute(name, value === true && !name.startsWith('aria-') ? '' : String(value));
    }
  }
  listen(el, handlers);
  for (const node of nodes(children)) el.append(node);
  if (attrs && ('value' in attrs || 'checked' in attrs || 'open' in attrs)) {
    rendered.set(el, { value: attrs.value, checked: attrs.checked, open: attrs.open });
    if ((el instanceof HTMLSelectElement || el instanceof HTMLTextAreaElement) && attrs.value !== undefined) el.value = String(attrs.value);
  }
  return el;
}

/**
 * An HTML element.
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} tag @param {Attrs | null} [attrs] @param {...Child} children
 * @returns {HTMLElementTagNameMap[K]}
 */
export function h(tag, attrs, ...children) {
  return build(document.createElement(tag), attrs, children);
}

/**
 * An SVG element.
 * @template {keyof SVGElementTagNameMap} K
 * @param {K} tag @param {Attrs | null} [attrs] @param {...Child} children
 * @returns {SVGElementTagNameMap[K]}
 */
export function svg(tag, attrs, ...children) {
  return build(document.createElementNS('http://www.w3.org/2000/svg', tag), attrs, children);
}

/**
 * Stands for a long-lived element in what is given to {@link render}, which then neither moves nor changes it.
 * @param {Element} el
 */
export function keep(el) {
  const placeholder = document.createComment('');
  kept.set(placeholder, el);
  keptElements.add(el);
  return placeholder;
}

/**
 * Makes `children` the content of `parent`, changing only what differs, so that focus, selection, scroll and typed
 * text survive. The elements given may be discarded in favour of those in place: a listener uses
 * `event.currentTarget`, and an element that you hold on to goes through {@link keep}.
 * @param {Element} parent @param {...Child} children
 */
export function render(parent, ...children) {
  reconcile(parent, nodes(children));
}

/** @param {Element} parent @param {Node[]} wanted */
function reconcile(parent, wanted) {
  /** @type {Map<string, Node[]>} */
  const reusable = new Map();
  const given = new Set(wanted);
  for (const old of parent.childNodes) {
    if (keptElements.has(old) || given.has(old)) continue;
    const same = reusable.get(identity(old));
    if (same) same.push(old);
    else reusable.set(identity(old), [old]);
  }
  const result = wanted.map((next) => {
    const old = kept.has(next) || keptElements.has(next) || next.parentNode === parent ? undefined : reusable.get(identity(next))?.shift();
    return old ? update(old, next) : resolve(next);
  });
  const staying = new Set(result);
  for (const old of [...parent.childNodes]) if (!staying.has(old)) old.remove();
  // Moving an element blurs it, so the others move around the focused one.
  const focused = result.find((node) => node.parentNode === parent && node.contains(document.activeElement));
  let at = parent.firstChild;
  for (const node of result) {
    if (node === at) {
      at = at.nextSibling;
    } else if (node === focused) {
      const after = node.nextSibling;
      while (at && at !== node) {
        const passed = at;
        at = at.nextSibling;
        parent.insertBefore(passed, after);
      }
      at = node.nextSibling;
    } else {
      parent.insertBefore(node, at);
    }
  }
}

/** Nodes of equal identity can be updated into each other. The first class tells a notice from a table. @param {Node} node */
function identity(node) {
  return node instanceof Element ? `${node.nodeName} ${keys.get(node) ?? (node.id || `.${node.classList[0] ?? ''}`)}` : node.nodeName;
}

/** Replaces the placeholders in a new node. @param {Node} node @returns {Node} */
function resolve(node) {
  const el = kept.get(node);
  if (el) return el;
  const walker = document.createTreeWalker(node, NodeFilter.SHOW_COMMENT);
  const placeholders = [];
  while (walker.nextNode()) placeholders.push(walker.currentNode);
  for (const p of placeholders) p.parentNode?.replaceChild(kept.get(p) ?? p, p);
  return node;
}

/** @param {Node} old @param {Node} next */
function update(old, next) {
  if (!(old instanceof HTMLElement || old instanceof SVGElement) || !(next instanceof HTMLElement || next instanceof SVGElement)) {
    if (old.nodeValue !== next.nodeValue) old.nodeValue = next.nodeValue;
    return old;
  }
  for (const name of old.getAttributeNames()) if (name !== 'open' && !next.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of next.attributes) {
    if (name === 'open' || old.getAttribute(name) === value) continue;
    if (name === 'style') old.style.cssText = value;
    else old.setAttribute(name, value);
  }
  listen(old, listeners.get(next) ?? {});
  reconcile(old, [...next.childNodes]);
  updateState(old, rendered.get(old) ?? {}, rendered.get(next) ?? {});
  return old;
}

/**
 * What the user typed, ticked or unfolded stays until the page asks for something new.
 * @param {Element} el @param {Record<string, unknown>} before @param {Record<string, unknown>} now
 */
function updateState(el, before, now) {
  rendered.set(el, now);
  if (before.open !== now.open) el.toggleAttribute('open', Boolean(now.open));
  if (el instanceof HTMLInputElement && before.checked !== now.checked) el.checked = Boolean(now.checked);
  const typing = el === document.activeElement && !(el instanceof HTMLSelectElement);
  if (before.value !== now.value && !typing && (el instanceof HTMLInputElement || el instanceof HTMLTextAreaElement || el instanceof HTMLSelectElement)) {
    el.value = String(now.value ?? '');
  }
}

/** The value of the control that an event is for. @param {Event} event */
export function valueOf(event) {
  return /** @type {HTMLInputElement} */ (event.currentTarget).value;
}
