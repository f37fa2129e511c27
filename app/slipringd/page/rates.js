// Rates of counters over the last seconds. Every result is NaN until there are two readings of the same process.

const WINDOW_SECONDS = 5.5; // five refreshes, each of which takes a little more than a second

export class Rates {
  #readings = [];

  // Returns true if the node has restarted since the last reading.
  add(metrics) {
    const last = this.#readings.at(-1);
    const restarted = Boolean(last) &&
      (Math.abs(metrics.started - last.started) > 1 || metrics.sum("polls_total") < last.sum("polls_total"));
    if (restarted) this.#readings = [];
    this.#readings.push(metrics);
    while (this.#readings.length > 2 && metrics.at - this.#readings[0].at > WINDOW_SECONDS) this.#readings.shift();
    return restarted;
  }

  increase(name, labels) {
    if (this.#readings.length < 2) return NaN;
    const increase = this.#readings.at(-1).sum(name, labels) - this.#readings[0].sum(name, labels);
    return increase < 0 ? NaN : increase;
  }

  perSecond(name, labels) {
    return this.increase(name, labels) / (this.#readings.at(-1).at - this.#readings[0].at);
  }

  // The smallest bound of a histogram that this share of the new samples does not exceed.
  quantile(name, share, labels = {}) {
    const upTo = (le) => this.increase(`${name}_bucket`, { ...labels, le });
    const total = upTo("+Inf");
    if (!(total > 0)) return NaN;
    const bound = this.#readings.at(-1).values(`${name}_bucket`, "le").find((le) => upTo(le) >= share * total);
    return bound === "+Inf" ? Infinity : Number(bound);
  }
}
