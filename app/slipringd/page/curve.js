// The last two minutes of a figure as a line above zero. The line has a gap where nothing was measured.

import { svg } from "./dom.js";

const SPAN_SECONDS = 120;
const GAP_SECONDS = 4;

export class Curve {
  #points = [];

  add(at, value) {
    this.#points = [...this.#points, { at, value }]
      .filter((point) => at - point.at <= SPAN_SECONDS && Number.isFinite(point.value));
  }

  // `top` is the value at the upper edge, unless a point is higher.
  draw(now, top) {
    const highest = Math.max(top, ...this.#points.map((point) => point.value)) || 1;
    const steps = this.#points.map(({ at, value }, index) => {
      const joined = index > 0 && at - this.#points[index - 1].at < GAP_SECONDS;
      return `${joined ? "L" : "M"}${(at - now).toFixed(1)} ${(100 - (100 * value) / highest).toFixed(1)}h0`;
    });
    const frame = {
      class: "curve", viewBox: `${-SPAN_SECONDS} -5 ${SPAN_SECONDS + 1} 110`,
      preserveAspectRatio: "none", "aria-hidden": true
    };
    return svg("svg", frame, svg("path", { d: steps.join("") }));
  }
}
