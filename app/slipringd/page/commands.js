// The latency of each command that this node has sampled.

import { byId, show, table } from "./dom.js";
import { bound } from "./format.js";

const DURATIONS = "command_duration_seconds";

export function showCommands({ metrics }, rates) {
  const used = metrics.values(`${DURATIONS}_count`, "command")
    .filter((command) => metrics.sum(`${DURATIONS}_count`, { command }) > 0);
  const rows = used.map((command) =>
    [command, ...[0.5, 0.99].map((share) => bound(rates.quantile(DURATIONS, share, { command })))]);
  show(byId("commands"), rows.length ? table(["Command", "Median", "p99"], rows) : "No command has been sampled yet.");
}
