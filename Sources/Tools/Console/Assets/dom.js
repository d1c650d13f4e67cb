// Builds DOM nodes. Strings always become text nodes, so cluster data is never parsed as markup.

const SVG_NAMESPACE = "http://www.w3.org/2000/svg";
const FOCUSABLE = "a[href], button, input, select, textarea, summary, [tabindex]";
const SHOWN_ATTRIBUTES = new Set(["title", "aria-label", "placeholder"]);
const INVISIBLE = /[\0-\x08\x0b-\x1f\x7f-\x9f\u061c\u200b\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;

/** Replaces control and text-direction characters with escapes. Keeps tab and newline. */
export function visible(text) {
  return text.replace(INVISIBLE, (character) => {
    const hex = character.charCodeAt(0).toString(16);
    return hex.length <= 2 ? `\\x${hex.padStart(2, "0")}` : `\\u${hex.padStart(4, "0")}`;
  });
}

function toNodes(children) {
  return children
    .flat(Infinity)
    .filter((child) => child !== null && child !== undefined && child !== false)
    .map((child) => (child instanceof Node ? child : new Text(visible(String(child)))));
}

function configure(element, classes, content) {
  const hasAttributes = content[0]?.constructor === Object;
  const attributes = hasAttributes ? content[0] : {};
  for (const [name, value] of Object.entries(attributes)) {
    if (value === null || value === undefined || value === false) continue;
    if (name.startsWith("on")) element.addEventListener(name.slice(2), value);
    else if (SHOWN_ATTRIBUTES.has(name)) element.setAttribute(name, visible(String(value)));
    else element.setAttribute(name, value === true ? "" : value);
  }
  if (classes.length > 0) element.classList.add(...classes);
  for (const node of toNodes(content.slice(hasAttributes ? 1 : 0))) element.append(node);
  return element;
}

/** Creates an element: `h("a.button", {href, onclick}, "text", node, [more])`. */
export function h(selector, ...content) {
  const [tag, ...classes] = selector.split(".");
  return configure(document.createElement(tag), classes, content);
}

/** Creates an SVG element, with the same arguments as `h`. */
export function svg(selector, ...content) {
  const [tag, ...classes] = selector.split(".");
  return configure(document.createElementNS(SVG_NAMESPACE, tag), classes, content);
}

/** Makes `nodes` the children of `parent`. A node that is already in place is not moved. */
export function arrange(parent, nodes) {
  const focused = document.activeElement;
  const wanted = new Set(nodes);
  for (const child of [...parent.childNodes]) {
    if (!wanted.has(child)) child.remove();
  }
  let next = parent.firstChild;
  for (const node of nodes) {
    if (node === next) next = next.nextSibling;
    else parent.insertBefore(node, next);
  }
  if (focused !== document.activeElement && focused?.isConnected) {
    focused.focus({ preventScroll: true });
  }
}

/**
 * Replaces the children of `parent` and keeps the focus. An existing child that equals its
 * replacement stays, with its listeners and its text selection.
 */
export function fill(parent, ...children) {
  const focusIndex = parent.contains(document.activeElement)
    ? [...parent.querySelectorAll(FOCUSABLE)].indexOf(document.activeElement)
    : -1;
  const existing = parent.childNodes;
  const nodes = toNodes(children).map((node, index) =>
    !node.parentNode && node.isEqualNode(existing[index] ?? null) ? existing[index] : node,
  );
  arrange(parent, nodes);
  if (focusIndex >= 0 && !parent.contains(document.activeElement)) {
    parent.querySelectorAll(FOCUSABLE)[focusIndex]?.focus({ preventScroll: true });
  }
  return parent;
}

/** Builds a path with a query string. Null and undefined parameters are omitted. */
export function url(path, parameters = {}) {
  const query = Object.entries(parameters)
    .filter(([, value]) => value !== null && value !== undefined)
    .map(([name, value]) => `${name}=${encodeURIComponent(value)}`);
  return query.length > 0 ? `${path}?${query.join("&")}` : path;
}
