// Small building blocks. A tone is "good", "warning", "bad", "info" or "neutral".

import { fill, h, url } from "./dom.js";
import { MISSING, shorten } from "./format.js";
import { icon } from "./icons.js";

const STATE_TONES = {
  good: ["running", "serving", "stable", "completecommit"],
  info: ["ongoing", "finished", "preparecommit"],
  warning: [
    "starting", "waiting", "halting", "preparingrebalance", "completingrebalance",
    "reconciling", "assigning", "prepareabort", "prepareepochfence", "paused", "stale",
  ],
  bad: ["failed", "failing", "crashlooping", "refused", "unreadable", "dead", "fenced"],
};

export function badge(text, tone = "neutral") {
  return h(`span.badge.${tone}`, text);
}

/** A badge for the state of a job, group or transaction. */
export function stateBadge(state) {
  if (!state) return MISSING;
  const key = state.toLowerCase().replace(/[^a-z]/g, "");
  return badge(state, Object.keys(STATE_TONES).find((tone) => STATE_TONES[tone].includes(key)));
}

/** A link to a detail page: `link("/topic", {name})`. The text defaults to the name. */
export function link(path, parameters, text = parameters.name) {
  return h("a", { href: url(path, parameters) }, shorten(text, 200) || "(empty name)");
}

/** `style` is any of "primary", "danger" and "small", separated by spaces. */
export function button(label, onclick, style = "") {
  return h("button.button", { type: "button", class: style, onclick }, label);
}

export function field(label, control, hint) {
  return h("label.field", h("span", label), control, hint && h("small", hint));
}

/** A titled section. `title` is text or `[text, ...controls]`. Pad text with `div.card-body`. */
export function card(title, ...content) {
  const [text, ...controls] = [title].flat();
  return h("section.card", text && h("div.card-header", h("h2", text), controls), content);
}

/** One figure, for use inside `h("div.tiles")`. */
export function tile(label, value, { note, tone } = {}) {
  return h(
    "dl.tile",
    h("dt", label),
    h("dd.tile-value", { class: tone }, value),
    note && h("dd.tile-note", note),
  );
}

export function notice(tone, title, ...content) {
  return h(`div.notice.${tone}`, icon(tone), h("div", h("strong", title), content));
}

export function emptyState(title, ...hint) {
  return h("div.empty", h("strong", title), hint.length > 0 && h("p", hint));
}

/** A list of `[label, value]` pairs. Entries that are not arrays are skipped. */
export function facts(pairs) {
  const items = pairs.filter(Array.isArray);
  return h("dl.facts", items.map(([label, value]) => [h("dt", label), h("dd", value ?? MISSING)]));
}

export function codeBlock(...content) {
  return h("pre.code", { tabindex: 0 }, content);
}

/** Copies `text()` to the clipboard, and confirms that in its label. */
export function copyButton(name, text) {
  const control = button("Copy", copy, "small");
  control.setAttribute("aria-label", `Copy ${name}`);
  async function copy() {
    const isCopied = await navigator.clipboard?.writeText(text()).then(() => true, () => false);
    fill(control, isCopied ? "Copied" : "Not allowed");
    setTimeout(() => fill(control, "Copy"), 1500);
  }
  return control;
}

export function checkbox(label, checked, onChange) {
  const onchange = ({ target }) => onChange(target.checked);
  return h("label.row.muted", h("input", { type: "checkbox", checked, onchange }), label);
}

/** Shows a modal dialog, and removes it when it is closed or the user leaves the page. */
export function openDialog(page, label, ...content) {
  const dialog = h("dialog", { "aria-label": label, onclose: () => dialog.remove() }, content);
  page.onLeave(() => dialog.close());
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

/**
 * Tabs for `[{id, label, panel, onShow, onHide}]`. The URL parameter `tab` holds the selection,
 * and the arrow keys change it.
 */
export function tabs(page, entries) {
  const panel = h("div", { role: "tabpanel" });
  const buttons = entries.map(({ label }, index) =>
    h("button", { type: "button", role: "tab", onclick: () => select(index) }, label),
  );
  let selected = -1;

  function select(index) {
    if (index === selected) return;
    entries[selected]?.onHide?.();
    selected = index;
    buttons.forEach((tab, position) => {
      tab.setAttribute("aria-selected", String(position === index));
      tab.tabIndex = position === index ? 0 : -1;
    });
    panel.setAttribute("aria-label", entries[index].label);
    fill(panel, entries[index].panel);
    page.setParams({ tab: index > 0 ? entries[index].id : null });
    entries[index].onShow?.();
  }

  function onkeydown(event) {
    const step = { ArrowLeft: entries.length - 1, ArrowRight: 1 }[event.key];
    if (!step) return;
    select((selected + step) % entries.length);
    buttons[selected].focus();
  }

  select(Math.max(0, entries.findIndex(({ id }) => id === page.param("tab"))));
  return h("div.stack", h("div.tabs", { role: "tablist", onkeydown }, buttons), panel);
}
