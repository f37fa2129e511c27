// A node has the same colour in the ring and in the table, for as long as the page is open. Red is kept for trouble.

const PALETTE = [
  "#4a86c8", "#45ab9c", "#d2a94e", "#9279c9", "#8494a5", "#8fb85a", "#74c1e3", "#c78fbe", "#9c8063", "#5c66b8"
];
const given = new Map();

export function colourOf(name) {
  if (!given.has(name)) given.set(name, PALETTE[given.size % PALETTE.length]);
  return given.get(name);
}
