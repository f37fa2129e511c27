// The table of members. Those in trouble come first, so that they are seen in a long list.

import { colourOf } from "./colours.js";
import { byId, html, show, svg, table } from "./dom.js";
import { UNKNOWN, percent } from "./format.js";

const LEVELS =
  { Dead: "bad", Suspected: "warn", Stopped: "warn", Joining: "warn", Leaving: "warn", Alive: "ok", Left: "note" };
const ORDER = Object.keys(LEVELS);

function nameCell({ node_id: name, self, witness }) {
  const dot = svg("circle", { r: 1, fill: witness ? "none" : colourOf(name) });
  const role = html("span", { class: "note" }, self ? "this node" : witness ? "witness" : "");
  return [svg("svg", { class: "swatch", viewBox: "-1 -1 2 2", "aria-hidden": true }, dot), `${name} `, role];
}

function phiCell(peer) {
  if (!peer?.watched) return UNKNOWN;
  return peer.phi > 99 ? "> 99" : peer.phi.toFixed(1);
}

function shareCells(member, place, copied) {
  const held = copied ? place?.slots : place?.first_slots;
  return [
    held ? percent(place.share) : UNKNOWN,
    held && !["Dead", "Stopped"].includes(member.status)
      ? `${Math.min(100, Math.floor((100 * place.slots_in_sync) / held))}%` : UNKNOWN,
  ];
}

function roleCells({ role = UNKNOWN, in_sync: inSync } = {}) {
  return [role, ["leader", "replica"].includes(role) ? (inSync ? "yes" : "no") : UNKNOWN];
}

function cells(member, { ring, heartbeat }) {
  const same = (other) => other.node_id === member.node_id;
  return [
    nameCell(member),
    member.api_addr ?? member.address,
    html("span", { class: LEVELS[member.status] }, member.status),
    phiCell(heartbeat.peers.find(same)),
    ...(ring.roles ? roleCells(ring.roles.find(same)) : shareCells(member, ring.members.find(same), ring.copied)),
  ];
}

// "1 dead, 4 alive"
function tally(members) {
  const counts = ORDER.map((status) =>
    [members.filter((member) => member.status === status).length, status.toLowerCase()]);
  return counts.filter(([number]) => number > 0).map((pair) => pair.join(" ")).join(", ");
}

export function showNodes(state) {
  show(byId("nodes-count"), tally(state.members));
  const rows = state.members.map((member) => ({ rank: ORDER.indexOf(member.status), cells: cells(member, state) }));
  rows.sort((a, b) => a.rank - b.rank);
  const headings = ["Node", "Address", "State", "Phi", state.ring.roles ? "Role" : "Leads", "In sync"];
  show(byId("nodes"), table(headings, rows.map((row) => row.cells)));
  const legend = `Phi grows while a node is silent; above ${state.heartbeat.phi_threshold} it is suspected. ` +
    `A dash: ${state.name} does not watch it. ` +
    (state.ring.roles
      ? "The leader and each replica have all keys. A spare forwards requests, and replaces a node that stays dead."
      : "Leads: its share of all slots. In sync: the share of its own slots of which it has every key.");
  show(byId("nodes-note"),
    state.clustered ? legend : "This node runs by itself. cluster.enabled makes it one of several.");
}
