// The frames that this node and its card have dropped, by reason. What is being dropped now comes first.

import { byId, show, table } from "./dom.js";
import { count, rate } from "./format.js";

const OF_THE_CARD = [
  ["rx_missed (card)", "port_rx_missed_frames_total"],
  ["rx_nombuf (card)", "port_rx_nombuf_frames_total"],
  ["tx_errors (card)", "port_tx_errors_total"],
];

export function showDrops({ metrics }, rates) {
  const ofWorkers = metrics.values("dropped_frames_total", "reason")
    .map((reason) => [reason, "dropped_frames_total", { reason }]);
  const rows = [...ofWorkers, ...OF_THE_CARD]
    .map(([reason, name, labels]) => ({ reason, now: rates.perSecond(name, labels), total: metrics.sum(name, labels) }))
    .filter((drop) => drop.total > 0)
    .sort((a, b) => b.now - a.now || b.total - a.total)
    .map((drop) => [drop.reason, rate(drop.now), count(drop.total)]);
  show(byId("drops"),
    rows.length ? table(["Reason", "Per second", "Since the start"], rows) : "No frame has been dropped.");
}
