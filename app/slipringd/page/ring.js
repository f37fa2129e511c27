// Draws the ring: the leaders in the outer band, their replicas inside.

import { json } from "./api.js";
import { arcsOf } from "./arcs.js";
import { colourOf } from "./colours.js";
import { byId, show, svg } from "./dom.js";
import { count, percent } from "./format.js";

const TABLE_TIMEOUT_MS = 30000;
const LABEL_TURNS_MIN = 0.03;
const LABEL_LENGTH_MAX = 8;

let loaded = null; // { version, epoch, bands }
let latest = null; // the state of the last refresh
let loading = false;
let drawn = "";

const versionOf = (ring) => `${ring.epoch} ${ring.digest} ${ring.table_digest}`;
const point = (radius, turns) => [radius * Math.sin(2 * Math.PI * turns), -radius * Math.cos(2 * Math.PI * turns)];

// The whole table is half a megabyte. It is fetched only when it has changed, and the other figures do not wait for it.
async function load() {
  loading = true;
  // After a failure, the next refresh tries again.
  const table = await json("cluster/ring?slots=true", { timeoutMs: TABLE_TIMEOUT_MS }).catch(() => null);
  loading = false;
  if (table) loaded = { version: versionOf(table), epoch: table.epoch, bands: arcsOf(table) };
  update(latest);
}

function drawArc({ name, synced, from, to }, rank, dead) {
  const [radius, width] = rank ? [89 - 13 * rank, 11] : [94, 20];
  const gap = to - from > 0.01 && to - from < 1 ? 0.001 : 0;
  const arcTo = (turns) => `A${radius} ${radius} 0 0 1 ${point(radius, turns)}`;
  // Drawn in two halves, because one SVG arc cannot be a whole circle.
  const d = `M${point(radius, from + gap)}${arcTo((from + to) / 2)}${arcTo(to - gap)}`;
  const whole = name && synced && !dead.includes(name);
  const look = whole ? { stroke: colourOf(name), "stroke-width": width } : { class: "missing", "stroke-width": 2.5 };
  const title =
    `${name ?? "nobody"}: ${rank ? "replica" : "leader"} of ${percent(to - from)}${whole ? "" : ", replica missing"}`;
  return svg("path", { d, ...look }, svg("title", {}, title));
}

// Long names lose their beginning, because the nodes of a cluster mostly differ at the end.
function drawLabel({ name, from, to }) {
  const [x, y] = point(114, (from + to) / 2);
  const text = name.length > LABEL_LENGTH_MAX ? `…${name.slice(1 - LABEL_LENGTH_MAX)}` : name;
  return svg("text", { x, y, "text-anchor": Math.abs(x) < 10 ? "middle" : x > 0 ? "start" : "end" }, text);
}

function draw({ bands, epoch }, dead) {
  const labelled = (bands[0] ?? []).filter((arc) => arc.name && arc.to - arc.from >= LABEL_TURNS_MIN);
  byId("ring").replaceChildren(
    ...bands.map((arcs, rank) => svg("g", {}, ...arcs.map((arc) => drawArc(arc, rank, dead)))),
    ...labelled.map(drawLabel),
    svg("text", { class: "centre" }, epoch ? `epoch ${epoch}` : ""),
  );
}

function legend(ring) {
  if (!ring.owners) return "This node has no partition table yet.";
  if (!loaded) return "Loading the partition table…";
  const bands = loaded.bands.length > 1
    ? "Outer band: the leader. Inner bands: its replicas. A thin line is a missing replica."
    : "There are no replicas.";
  const pending = loaded.epoch >= ring.epoch ? "" : ` Loading epoch ${ring.epoch}…`;
  const whole = ring.roles ? "One node leads all keys." : `${count(ring.slot_count)} slots, sorted by owner.`;
  return `${whole} ${bands}${pending}`;
}

function update({ ring, members }) {
  show(byId("ring-note"), legend(ring));
  const dead = members.filter((member) => ["Dead", "Stopped"].includes(member.status)).map((member) => member.node_id);
  const picture = `${loaded?.version} ${dead}`;
  if (loaded && picture !== drawn) draw(loaded, dead);
  drawn = picture;
}

export function showRing(state) {
  latest = state;
  if (!loading && loaded?.version !== versionOf(state.ring)) load();
  update(state);
}
