// Requests to the control plane. Paths are relative, so the page also works below a path of a reverse proxy.

import { Metrics } from "./metrics.js";
import { token } from "./token.js";

const TIMEOUT_MS = 4000;

export class NoAnswer extends Error {}

export class Refusal extends Error {
  constructor(response, text) {
    const body = response.headers.get("Content-Type") === "application/json" ? JSON.parse(text) : {};
    super(body.error ?? `HTTP status ${response.status}`);
    this.code = body.code;
    this.body = body;
    this.denied = response.status === 401 || response.status === 403;
  }
}

export async function request(path, { statuses = [200], timeoutMs = TIMEOUT_MS } = {}) {
  const options = {
    headers: token ? { Authorization: `Bearer ${token}` } : {},
    signal: AbortSignal.timeout(timeoutMs)
  };
  let response, text;
  try {
    response = await fetch(path, options);
    text = await response.text();
  } catch (cause) {
    throw new NoAnswer(path, { cause });
  }
  if (!statuses.includes(response.status)) throw new Refusal(response, text);
  return { text, date: Date.parse(response.headers.get("Date")) };
}

export const json = async (path, options) => JSON.parse((await request(path, options)).text);

// Reads the node's current state. The requests are sequential, so that an open page uses only one connection.
export async function readState() {
  const { text, date } = await request("metrics");
  const metrics = new Metrics(text, performance.now() / 1000);
  const { node_id: name, members: listed } = await json("cluster/members");
  const members = listed.map((member) => (member.stopped ? { ...member, status: "Stopped" } : member));
  const { copies, persistence = {}, progress = [], warnings = [] } = await json("cluster/status");
  const heartbeat = await json("cluster/heartbeat");
  const ring = await json("cluster/ring");
  const { reasons: unready } = await json("readyz", { statuses: [200, 503] });
  const { scope } = await json("v1/me");
  const uptime = date / 1000 - metrics.started; // both by the node's clock
  return {
    name, metrics, members, copies, persistence, progress, warnings, heartbeat, ring, unready, uptime, scope,
    clustered: heartbeat.interval_ms > 0, readAt: Date.now()
  };
}
