// Turns the partition table into arcs.
//
// Neighbouring slots have unrelated owners, so a ring in the order of the slots would be noise. The slots are sorted
// by their leader, then by their first replica, and so on. Each leader gets one arc, and the arcs inside it show its
// replicas.

import { compareNames } from "./format.js";

const STEPS = 1024; // per circle: finer steps are invisible, and this bounds the number of arcs

// Returns a list of { name, synced, from, to } for each rank of owners. Angles are fractions of a turn.
// `name` is undefined where no node has that rank.
export function arcsOf(table) {
  const ranks = table.copied ? table.slots : table.slots.slice(0, 1);
  const names = table.members.map((member) => member.node_id);
  const sorted = [...names].sort(compareNames);
  const places = names.map((name) => sorted.indexOf(name));
  const keys = table.in_sync.map((_, slot) =>
    ranks.reduce((key, owners) => key * (names.length + 1) + (places[owners[slot]] ?? names.length), 0));
  const slots = [...keys.keys()].sort((a, b) => keys[a] - keys[b] || table.in_sync[a] - table.in_sync[b]);

  return ranks.map((owners, rank) => {
    const arcs = [];
    for (let step = 0; step < STEPS; step++) {
      const slot = slots[Math.floor((step * slots.length) / STEPS)];
      const arc = {
        name: names[owners[slot]],
        synced: Boolean((table.in_sync[slot] >> rank) & 1),
        from: step / STEPS,
        to: (step + 1) / STEPS
      };
      const last = arcs.at(-1);
      if (last && last.name === arc.name && last.synced === arc.synced) last.to = arc.to;
      else arcs.push(arc);
    }
    return arcs;
  });
}
