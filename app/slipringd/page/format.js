// Numbers, times and names as people read them. A figure that is not known (NaN) is a dash, never a zero.

export const UNKNOWN = "–";

const known = (format) => (value) => (Number.isFinite(value) ? format(value) : UNKNOWN);

function scaled(value, step, units) {
  let index = 0;
  for (; value >= 999.5 && index < units.length - 1; index++) value /= step;
  return `${Number(value.toPrecision(3))}\u00a0${units[index]}`.trim();
}

export const count = known(new Intl.NumberFormat("en").format);
export const rate = known((value) => scaled(Math.round(value * 10) / 10, 1000, ["", "k", "M", "G"]));
export const bytes = known((value) => scaled(value, 1024, ["B", "KiB", "MiB", "GiB", "TiB"]));
export const percent = known((ratio) => `${(ratio * 100).toFixed(1)}%`);
export const duration = known((seconds) => scaled(seconds * 1e6, 1000, ["µs", "ms", "s"]));
export const counted = (number, noun) => `${count(number)} ${noun}${number === 1 ? "" : "s"}`;
export const sentence = (text) => `${text[0].toUpperCase()}${text.slice(1)}.`;

// The upper bound of a latency bucket. The last finite one is 8.6 s.
export const bound = (seconds) => (seconds === Infinity ? "> 8 s" : known((value) => `≤ ${duration(value)}`)(seconds));

export function age(seconds) {
  const [size, unit] =
    [[86400, "days"], [3600, "h"], [60, "min"]].find(([length]) => seconds >= 2 * length) ?? [1, "s"];
  return `${Math.max(0, Math.floor(seconds / size))}\u00a0${unit}`;
}

const CLOCK = new Intl.DateTimeFormat("en-GB", {
  month: "short", day: "numeric", hour: "2-digit", minute: "2-digit", second: "2-digit"
});
export const clock = (ms) => CLOCK.format(ms);

// n2 comes before n10.
export const compareNames = new Intl.Collator("en", { numeric: true }).compare;

// "n3 is", "n3, n4 are", "n1, n2, n3 and 9 more are"
export function namesAre(members) {
  const first = members.slice(0, 3).map((member) => member.node_id).join(", ");
  const more = members.length > 3 ? ` and ${members.length - 3} more` : "";
  return `${first}${more} ${members.length === 1 ? "is" : "are"}`;
}

// With writers: one, a single slot has all keys, so a number of slots would say nothing.
export const slotsOf = (ring, number) => (ring.roles ? "all keys" : counted(number, "slot"));
