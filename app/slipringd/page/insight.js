// The cluster's hot keys, slow commands and busiest clients. These name keys, so they need a token of scope read.

import { NoAnswer, json } from "./api.js";
import { byId, html, show, table } from "./dom.js";
import { bytes, clock, duration, percent, rate } from "./format.js";

const ROWS = 8;
const PATIENCE = { timeoutMs: 12000 }; // the node waits up to 10 s for the others

let reading = false;

// A client's text. The element keeps marks of writing direction from affecting the rest of the row.
const literal = (text) => html("bdi", { class: "literal" }, text);
const quiet = (text) => html("span", { class: "note" }, text);
const escape = (character) => {
  const code = character.codePointAt(0).toString(16);
  return code.length > 2 ? `\\u{${code}}` : `\\x${code.padStart(2, "0")}`;
};

function keyCell({ key, key_encoding: encoding, key_length: length, database }) {
  const binary = encoding === "base64";
  const text = binary ? atob(key) : key;
  const cut = (binary ? text.length : new TextEncoder().encode(text).length) < length;
  const shown = text.replace(binary ? /[^ -~]/g : /[\p{Cc}\p{Cf}]/gu, escape);
  return [literal(cut ? `${shown}…` : shown), quiet(database ? ` database ${database}` : "")];
}

const nodesCell = ({ nodes }) => (nodes.length > 2 ? `${nodes.length} nodes` : nodes.join(", "));
const traffic = (entry) => [rate(entry.requests_per_second), bytes(entry.bytes_per_second)];
const clientCell = ({ name, addr }) => (name ? [literal(name), quiet(` ${addr}`)] : addr);

// What has faded to nothing is left out.
const active = (entries) =>
  entries.filter((entry) => entry.requests_per_second >= 0.05 || entry.bytes_per_second >= 100);

function showRows(id, headings, rows, otherwise) {
  show(byId(id), rows.length ? table(headings, rows) : otherwise);
}

function showHot(hot) {
  const share = (key, measure) => percent(Math.min(1, key[measure] / hot[measure]));
  const none = "No key has been used lately.";
  showRows("hot-keys", ["Key", "Requests/s", "Share", "Node"], active(hot.keys).map((key) =>
    [keyCell(key), rate(key.requests_per_second), share(key, "requests_per_second"), nodesCell(key)]), none);
  showRows("big-keys", ["Key", "Bytes/s", "Largest", "Node"], active(hot.big_keys).map((key) =>
    [keyCell(key), bytes(key.bytes_per_second), bytes(key.largest_bytes), nodesCell(key)]), none);
  showRows("sources", ["Host", "Requests/s", "Bytes/s", "Node"],
    active(hot.sources).map((source) => [source.host, ...traffic(source), nodesCell(source)]),
    "No client has sent anything lately.");
  showRows("connections", ["Client", "Requests/s", "Bytes/s", "Node"],
    active(hot.clients).map((client) => [clientCell(client), ...traffic(client), client.node_id]),
    "No open connection has been used lately.");
}

function showSlow({ commands }) {
  showRows("slow", ["Command", "Took", "Client", "Node", "When"], commands.map((slow) =>
    [literal(slow.command), duration(slow.duration_us / 1e6), clientCell(slow), slow.node_id, clock(slow.time_ms)]),
  "No command has taken as long as resp.slow_log_time.");
}

async function readAndShow() {
  const hot = await json(`v1/hot?limit=${ROWS}`, PATIENCE);
  const slow = await json(`v1/slow?limit=${ROWS}`, PATIENCE);
  const absent = [...new Set([...hot.absent, ...slow.absent].map((node) => node.node_id))];
  showHot(hot);
  showSlow(slow);
  return `averaged over about 15 s${absent.length ? `; without ${absent.slice(0, 5).join(", ")}` : ""}`;
}

export async function showInsight({ scope }) {
  const allowed = scope !== "metrics";
  if (reading) return;
  reading = true;
  try {
    show(byId("insight-note"), allowed ? await readAndShow() : "a token of scope read shows them");
  } catch (error) {
    const cause = error instanceof NoAnswer ? "no answer" : error.message;
    show(byId("insight-note"), html("span", { class: "warn" }, `they cannot be read now: ${cause}`));
  }
  reading = false;
  byId("insight").hidden = !allowed;
}
