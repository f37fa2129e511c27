// The latency of each kind of request that this node has sampled lately.

import { byId, show, table } from "./dom.js";
import { bound } from "./format.js";

const DURATIONS = "command_duration_seconds";

// The operations that mean something to a user. The others are steps of these, or the node's own.
const NAMES = {
  get: "get", set: "set", delete: "delete", touch: "set an expiry", gat: "get and set an expiry", incr: "increment",
  decr: "decrement", append: "append", prepend: "prepend", setrange: "set a range", meta: "exists, type, TTL",
  keys: "list keys", flush: "flush", command: "write a collection, script, transaction", query: "read a collection"
};

export function showCommands(_state, rates) {
  const rows = Object.entries(NAMES)
    .filter(([command]) => rates.increase(`${DURATIONS}_count`, { command }) > 0)
    .map(([command, name]) =>
      [name, ...[0.5, 0.99].map((share) => bound(rates.quantile(DURATIONS, share, { command })))]);
  show(byId("commands"),
    rows.length ? table(["Request", "Median", "p99"], rows) : "No request has been sampled lately.");
}
