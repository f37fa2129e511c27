// The list of events, newest first.
//
// Each refresh asks for the events since the last one. The page holds no stream open: a node has only eight places for
// listeners, and forgotten tabs would take them from `slipring events -f`.

import { Refusal, request } from "./api.js";
import { byId, html, show } from "./dom.js";
import { clock, counted, duration } from "./format.js";

const LINES_MAX = 200;
const LEVELS = { Dead: "bad", Suspected: "warn", Alive: "ok" };

const stopped = new Set(); // the nodes that are down on purpose

// A node that was asked to stop becomes Suspected and then Dead, which is one event here.
function describeState({ node_id: name, status, status_before: before, stopped: planned }) {
  const wasStopped = stopped.delete(name);
  if (planned) {
    stopped.add(name);
    return wasStopped ? [] : [`${name} was stopped`, "warn"];
  }
  const former = before ? ` (before: ${wasStopped ? "stopped" : before.toLowerCase()})` : "";
  return [`${name} ${status === "Left" ? "has" : "is"} ${status.toLowerCase()}${former}`, LEVELS[status]];
}

// The text and the level of each kind of event.
const WORDING = {
  state: describeState,
  epoch: (event) => [`Epoch ${event.epoch} is now current`],
  restarted: (event) => [`${event.node_id} has restarted`, "warn"],
  forgotten: (event) => [`${event.node_id} was removed from the list of members`],
  duplicate: (event) => [`Another process uses the name ${event.node_id}`, "bad"],
  refused: () => ["The cluster refused this node: its name is taken, or the cluster is full", "bad"],
  paused: (event) => [`${event.node_id} did not run for ${duration(event.duration_ms / 1000)}`],
  left: () => ["This node has left the cluster"],
  probed: (event) => [`${event.node_id} answered a probe in ${duration(event.duration_ms / 1000)}`],
  missed: (event) => [`This page missed ${counted(event.to - event.from + 1, "event")}`, "warn"],
};

let since = 0;

export function addEvent(text, level = "", ms = Date.now()) {
  const list = byId("events");
  list.prepend(html("li", {}, html("time", { class: "note" }, clock(ms)), html("span", { class: level }, text)));
  if (list.children.length > LINES_MAX) list.lastChild.remove();
}

async function readEvents() {
  const stream = await request(`cluster/events?follow=false&since=${since}`);
  for (const [, kind, data] of stream.text.matchAll(/^event: (.*)\ndata: (.*)$/gm)) {
    if (kind === "reset") continue; // main.js notices a restart by the counters
    const event = JSON.parse(data);
    const [text, level] = WORDING[kind]?.(event) ?? [`${kind} ${event.node_id ?? ""}`];
    if (text) addEvent(text, level, event.time_ms);
    since = event.sequence ?? since;
  }
}

export async function showEvents({ clustered }) {
  try {
    if (clustered) await readEvents();
    show(byId("events-note"),
      clustered ? "" : "Without a cluster, only outages and restarts that this page notices are listed.");
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    show(byId("events-note"), html("span", { class: "warn" }, `New events cannot be read now: ${error.message}.`));
  }
}
