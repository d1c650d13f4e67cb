// The record browser's form. The URL holds the query in the form that `/api/consume` accepts.

import { fill, h } from "./dom.js";
import { field } from "./widgets.js";

const STARTS = { newest: "Newest", earliest: "Oldest", offset: "Offset", time: "Time (UTC)" };
const PAGE_SIZES = ["50", "100", "200", "500"];

const option = (value, label = value) => h("option", { value }, label);

export class RecordQuery {
  #page;
  #start = h("select", Object.entries(STARTS).map(([value, label]) => option(value, label)));
  #offset = h("input", { placeholder: "120 or -10", autocomplete: "off" });
  #time = h("input", { type: "datetime-local", step: 1 });
  #partition = h("select");
  #count = h("select");
  #contains = h("input", { type: "search", placeholder: "Key, value or header" });
  #field = h("input", { type: "search", placeholder: "user.age >= 18" });
  #offsetField = field("Offset", this.#offset);
  #timeField = field("Time", this.#time);

  constructor(page, onChange) {
    this.#page = page;
    const apply = () => {
      if (!this.element.checkValidity()) return;
      page.setParams(this.#formValues());
      onChange();
    };
    const onsubmit = (event) => {
      event.preventDefault();
      apply();
    };
    const onchange = ({ target }) => {
      this.#showStartField();
      if (target.matches("select")) apply();
    };
    const search = field("Search (case-sensitive)", this.#contains);
    search.classList.add("grow");
    this.element = h(
      "form.toolbar.record-query",
      { onsubmit, onchange },
      field("Start from", this.#start),
      this.#offsetField,
      this.#timeField,
      field("Partition", this.#partition),
      field("Page size", this.#count),
      search,
      field("Field filter (JSON)", this.#field),
      h("button.button", "Search"),
    );
    this.showParameters();
  }

  get parameters() {
    return {
      offset: this.#page.param("offset") ?? "newest",
      partition: this.#page.param("partition"),
      count: this.#page.param("count"),
      contains: this.#page.param("contains"),
      field: this.#page.param("field"),
    };
  }

  setPartitionCount(count) {
    if (this.#partition.length === count + 1) return;
    const numbers = Array.from({ length: count }, (_, index) => option(index));
    fill(this.#partition, option("", "All"), numbers);
    this.#partition.value = this.parameters.partition ?? "";
  }

  /** Copies the URL's query into the form. */
  showParameters() {
    const { offset, count, contains } = this.parameters;
    const time = offset.match(/^@([\d-]+T[\d:]+)Z$/)?.[1];
    const isNamed = offset === "newest" || offset === "earliest";
    this.#start.value = isNamed ? offset : time ? "time" : "offset";
    this.#offset.value = isNamed || time ? "" : offset;
    this.#time.value = time ?? new Date(Date.now() - 3_600_000).toISOString().slice(0, 19);
    const sizes = new Set([...PAGE_SIZES, count ?? PAGE_SIZES[0]]);
    fill(this.#count, [...sizes].map((size) => option(size)));
    this.#count.value = count ?? PAGE_SIZES[0];
    this.#contains.value = contains ?? "";
    this.#field.value = this.parameters.field ?? "";
    this.#showStartField();
  }

  #showStartField() {
    this.#offset.required = this.#start.value === "offset";
    this.#time.required = this.#start.value === "time";
    this.#offsetField.hidden = !this.#offset.required;
    this.#timeField.hidden = !this.#time.required;
  }

  #formValues() {
    // The control omits the seconds when they are zero.
    const time = `${this.#time.value}:00`.slice(0, 19);
    const offsets = {
      newest: null,
      earliest: "earliest",
      offset: this.#offset.value.trim().replaceAll(",", ""),
      time: `@${time}Z`,
    };
    return {
      offset: offsets[this.#start.value],
      partition: this.#partition.value,
      count: this.#count.value === PAGE_SIZES[0] ? null : this.#count.value,
      contains: this.#contains.value,
      field: this.#field.value.trim(),
      tail: this.#start.value === "newest" ? this.#page.param("tail") : null,
    };
  }
}
