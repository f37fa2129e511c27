// Finds problems. A finding is { level, title, detail }: "bad" needs action now, "warn" is worth a look.

import { age, count, namesAre, sentence, slotsOf } from "./format.js";

const bad = (title, detail) => ({ level: "bad", title, detail });
const warn = (title, detail) => ({ level: "warn", title, detail });

const REMEMBER_SECONDS = 30;
const counters = (...names) => names.map((name) => [`${name}_total`]);
const drops = (...reasons) => reasons.map((reason) => ["dropped_frames_total", { reason }]);

// Counters that do not grow on a healthy node.
const SYMPTOMS = [
  {
    ...bad("Keys were lost", "All nodes with a complete copy of some slots died or restarted."),
    series: counters("cluster_slots_emptied")
  },
  {
    ...bad("Slots were rolled back", "They have the newest state on a disk, which may lack the last writes."),
    series: counters("cluster_slots_rolled_back")
  },
  {
    ...bad("Writes were refused", "This node had no memory for them, even after evicting."),
    series: counters("store_no_memory")
  },
  {
    ...bad("Address conflict", "Another machine uses an IP address of this node."),
    series: counters("address_conflicts")
  },
  {
    ...warn("Requests failed", "The owner of their key was dead, slow or changing, or too few replicas were in sync."),
    series: counters("forward_owner_dead", "forward_owner_timeout", "forward_stale_epoch", "forward_busy",
      "level_refused"),
  },
  {
    ...warn("This node was overloaded", "It dropped frames because it had no room for them; see Dropped frames."),
    needsLink: true, // without a link, frames are dropped because none can leave
    series: [
      ...counters("port_rx_missed_frames", "port_rx_nombuf_frames"),
      ...drops("no_spare", "tx_full", "deferred_full", "control_full", "peer_full", "tcp_memory", "tcp_connections"),
    ],
  },
  {
    ...warn("Unknown cluster key",
      "Another node encrypts its packets with a key that is not in this node's cluster.key_file."),
    series: [["cluster_refused_packets_total", { reason: "key_unknown" }]],
  },
];
const lastSeen = new Map();
const LINK_SECONDS = 8; // longer than the window of the rates
let unlinkedAt = -Infinity;
const isOfLink = (reason) => reason.endsWith("link down");

// A symptom stays for a while after its counter has stopped, so that there is time to read it.
function* ofCounters({ metrics, unready }, rates) {
  if (unready.some(isOfLink)) unlinkedAt = metrics.at;
  for (const { level, title, detail, series, needsLink } of SYMPTOMS) {
    if (series.some(([name, labels]) => rates.increase(name, labels) > 0)) lastSeen.set(title, metrics.at);
    if (needsLink && metrics.at - unlinkedAt < LINK_SECONDS) lastSeen.delete(title);
    const since = metrics.at - lastSeen.get(title);
    if (since < REMEMBER_SECONDS)
      yield { level, title, detail: since ? `${detail} It stopped ${age(since)} ago.` : detail };
  }
}

function* ofThisNode({ name, unready, copies }) {
  if (unready.some(isOfLink))
    yield bad(`The link of ${name} is down`, "Check the cable, the switch's port and the interface.");
  if (copies.state === "kept" && copies.slots_led > 0 && !copies.lease_held)
    yield bad(`${name} cannot answer for its keys`,
      "Too few nodes confirm its lease. They are down, or this node is cut off from them.");
  if (unready.length) {
    const planned = unready.every((reason) => /^(draining|leaving|resyncing|stopping)/.test(reason));
    yield (planned ? warn : bad)(`${name} is not ready`, unready.map(sentence).join(" "));
  }
}

function* ofMembers({ members, ring }) {
  const having = (status) => members.filter((member) => member.status === status);
  const ownsSlots = (member) => ring.members.some((place) => place.node_id === member.node_id && place.slots > 0);
  const dead = having("Dead");
  if (dead.some(ownsSlots))
    yield bad(`${namesAre(dead)} dead`, "Check the machine, its network and the slipring service.");
  else if (dead.length)
    yield warn(`${namesAre(dead)} dead`, `The other nodes own all ${ring.roles ? "keys" : "slots"}.`);
  if (having("Stopped").length)
    yield warn(`${namesAre(having("Stopped"))} stopped`, "This was planned. Stop no other node until all are back.");
  if (having("Suspected").length) yield warn(`${namesAre(having("Suspected"))} suspected`, "Heartbeats are overdue.");
  for (const status of ["Joining", "Leaving"]) {
    const others = having(status).filter((member) => !member.self);
    const detail = ring.roles ? "The leader or a replica may change." : "Slots are changing owners.";
    if (others.length) yield warn(`${namesAre(others)} ${status.toLowerCase()}`, detail);
  }
}

function* ofPersistence({ metrics, warnings, persistence: { advice, disputed, slots_dormant: dormant } }) {
  if (metrics.sum("persistence_failed") > 0) yield bad("The disk cannot be written", warnings[0] ?? "");
  if (disputed) yield bad("Two histories", sentence(advice));
  else if (advice) yield dormant ? bad("Slots are dormant", sentence(advice)) : warn("Persistence", sentence(advice));
}

function* ofReplication({ name, copies, persistence, ring }) {
  if (persistence.slots_dormant) return;
  if (!ring.owners) return; // a node that has not joined knows nothing about replication
  const missing = copies.slots_short > 0 || copies.reconciling || copies.state === "waiting";
  if (copies.advice) yield warn(missing ? "Replicas are missing" : "No further node may fail", sentence(copies.advice));
  else if (copies.slots_moving)
    yield warn(`${ring.roles ? "Keys" : "Slots"} are moving`,
      sentence(`${slotsOf(ring, copies.slots_moving)} must still be copied to new owners`));
  if (copies.paused) yield warn("Resync is paused", `${name} resyncs no other nodes until POST /cluster/resume.`);
}

// The first warning is about the disk if that has failed, and ofPersistence shows it.
function* ofWarnings({ metrics, warnings }) {
  for (const text of warnings.slice(metrics.sum("persistence_failed") > 0 ? 1 : 0)) yield warn("Warning", text);
}

function allWell({ name, clustered, members, copies, ring }) {
  const alive = members.filter((member) => member.status === "Alive").length;
  const kept = copies.state === "kept" ? `${ring.owners} copies` : "one copy";
  const cluster = `${count(alive)} ${alive === 1 ? "node is" : "nodes are"} alive, and each key has ${kept}.`;
  const leader = ring.roles?.find((member) => member.role === "leader");
  const leads = leader ? ` ${leader.node_id} leads all keys.` : "";
  return {
    level: "ok",
    title: "All is well",
    detail: `${name} is ready. ${clustered ? cluster + leads : "It runs by itself, without a cluster."}`
  };
}

// At least one finding, the worst one first.
export function findings(state, rates) {
  const found = [...ofPersistence(state), ...ofThisNode(state), ...ofMembers(state), ...ofReplication(state),
    ...ofCounters(state, rates), ...ofWarnings(state)];
  return found.length ? found.sort((a, b) => (b.level === "bad") - (a.level === "bad")) : [allWell(state)];
}
