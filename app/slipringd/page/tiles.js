// The four main figures of this node.

import { Curve } from "./curve.js";
import { byId, html, note, show } from "./dom.js";
import { bound, bytes, counted, percent, rate } from "./format.js";

const WRITES = [
  "cmd_set", "cmd_delete", "cmd_touch", "cmd_flush", "incr_hits", "incr_misses", "decr_hits", "decr_misses"
];

function operations(metrics, rates) {
  const reads = rates.perSecond("cmd_get_total");
  const writes = WRITES.reduce((sum, name) => sum + rates.perSecond(`${name}_total`), 0);
  const passed = rates.perSecond("forward_sent_total");
  const notes = [`${rate(reads)} reads, ${rate(writes)} writes`];
  if (metrics.sum("cluster_epoch") > 0) notes.push(`${rate(passed)} more passed to other nodes`);
  return { value: reads + writes, format: rate, notes };
}

function hits(metrics, rates) {
  const found = rates.perSecond("get_hits_total");
  const missed = rates.perSecond("get_misses_total");
  const notes = [
    found + missed === 0 ? "no reads now" : `${rate(missed)} misses/s`,
    `${rate(rates.perSecond("store_evictions_total"))} evictions/s`
  ];
  return { value: found / (found + missed), format: percent, top: 1, notes };
}

function latency(metrics, rates) {
  const [median, value] = [0.5, 0.99].map((share) => rates.quantile("command_duration_seconds", share));
  return {
    value,
    format: bound,
    notes: [Number.isNaN(median) ? "no samples now" : `median ${bound(median)}`, "without the client's network"]
  };
}

function memory(metrics) {
  const used = metrics.sum("store_active_bytes") + metrics.sum("store_table_bytes");
  const budget = metrics.sum("store_budget_bytes");
  const notes = [`${bytes(used)} of ${bytes(budget)}, with tables`, counted(metrics.sum("store_items"), "item")];
  return { value: used / budget, format: percent, top: 1, notes };
}

const TILES = Object.entries({ operations, hits, latency, memory })
  .map(([id, measure]) => ({ id, measure, curve: new Curve() }));

export function showTiles({ metrics }, rates) {
  for (const { id, measure, curve } of TILES) {
    const { value, format, top = 0, notes } = measure(metrics, rates);
    curve.add(metrics.at, value);
    show(byId(id).lastElementChild,
      html("p", { class: "value" }, format(value)), curve.draw(metrics.at, top), ...notes.map(note));
  }
}
