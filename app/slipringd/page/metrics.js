// One reading of /metrics. Names lose their prefix "slipring_".

const SAMPLE = /^(?:slipring_)?(\w+)(?:\{(.*)\})? (\S+)$/gm;
const LABEL = /(\w+)="((?:[^"\\]|\\.)*)"/g;

export class Metrics {
  #series = new Map();

  // `at` is in seconds, by a clock that does not jump.
  constructor(text, at) {
    for (const [, name, labels = "", value] of text.matchAll(SAMPLE)) {
      if (!this.#series.has(name)) this.#series.set(name, []);
      this.#series.get(name).push({ labels, value: Number(value) });
    }
    this.at = at;
    this.started = this.sum("process_start_time_seconds");
  }

  #samples(name) {
    return this.#series.get(name) ?? [];
  }

  // The sum of the series that have these labels. Without labels that is the sum over all workers.
  sum(name, labels = {}) {
    const wanted = Object.entries(labels).map(([label, value]) => `${label}="${value}"`);
    return this.#samples(name)
      .reduce((sum, sample) => sum + (wanted.every((pair) => sample.labels.includes(pair)) ? sample.value : 0), 0);
  }

  // The values that a label has, in the node's order.
  values(name, label) {
    const pairs = this.#samples(name).flatMap((sample) => [...sample.labels.matchAll(LABEL)]);
    return [...new Set(pairs.filter((pair) => pair[1] === label).map((pair) => pair[2]))];
  }
}
