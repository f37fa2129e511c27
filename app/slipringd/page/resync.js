// Shows how many slots are fully replicated, and which replicas this node is resyncing.
// A node knows only the progress of the resyncs that it sends.

import { bar, byId, html, note, show } from "./dom.js";
import { age, bytes, compareNames, count, duration, percent, slotsOf } from "./format.js";

function* ofCluster({ copies, persistence, ring }) {
  const complete = ring.slot_count - copies.slots_short;
  if (!ring.owners) yield html("p", {}, "Not known until this node has joined.");
  else if (copies.state === "kept" && ring.roles) {
    const whole = ring.roles.filter((member) => member.in_sync).length;
    yield bar("Copies of all keys", `${whole} of ${ring.replication_factor}`,
      Math.min(1, whole / ring.replication_factor));
  } else if (copies.state === "kept")
    yield bar(`Slots with ${ring.replication_factor} copies`,
      `${count(complete)} of ${count(ring.slot_count)}`, complete / ring.slot_count);
  else yield html("p", {}, "Each key has one copy, so there are no replicas to resync.");
  if (copies.slots_moving) yield html("p", {}, `Moving to new owners: ${slotsOf(ring, copies.slots_moving)}`);
  if (persistence.slots_dormant)
    yield html("p", { class: "warn" }, `Dormant, waiting for a disk: ${slotsOf(ring, persistence.slots_dormant)}`);
  if (persistence.slots_rolled_back)
    yield html("p", {}, `Rolled back so far: ${slotsOf(ring, persistence.slots_rolled_back)}`);
  if (copies.slots_emptied)
    yield html("p", { class: "warn" }, `Keys lost since this node started: ${slotsOf(ring, copies.slots_emptied)}`);
}

function resyncBar({ name, copies, ring }, { node_id: replica, filling, slots_missing: missing }) {
  const progress = filling?.progress ?? 0;
  const left = filling?.remaining_ms ? `, ${age(Math.ceil(filling.remaining_ms / 1000))} left` : "";
  const text = copies.paused ? "paused" : filling ? percent(progress) + left : "waiting";
  return bar(`${name} → ${replica}, ${slotsOf(ring, missing)}`, text, progress);
}

function* ofThisNode(state) {
  const replicas = [...state.copies.replicas].sort((a, b) => compareNames(a.node_id, b.node_id));
  const open = replicas.filter((replica) => replica.filling || replica.slots_missing);
  yield* open.map((replica) => resyncBar(state, replica));
  if (open.length || !replicas.length) return;
  yield html("p", {}, `${state.name} is resyncing no node now.`);
  for (const { node_id: replica, filled } of replicas)
    if (filled?.bytes)
      yield note(`Its last resync of ${replica}: ${bytes(filled.bytes)} in ${duration(filled.duration_ms / 1000)}`);
}

export function showResync(state) {
  show(byId("resync"), ...ofCluster(state), ...ofThisNode(state));
}
