// Polls the node once a second, and passes its state to the parts of the page.

import { NoAnswer, readState } from "./api.js";
import { showCommands } from "./commands.js";
import { byId, show } from "./dom.js";
import { showDrops } from "./drops.js";
import { addEvent, showEvents } from "./events.js";
import { findings } from "./findings.js";
import { age, clock, counted, sentence } from "./format.js";
import { showInsight } from "./insight.js";
import { askForToken, forgetToken, hideLogin } from "./login.js";
import { showNodes } from "./nodes.js";
import { showProgress } from "./progress.js";
import { Rates } from "./rates.js";
import { showResync } from "./resync.js";
import { showRing } from "./ring.js";
import { showTiles } from "./tiles.js";
import { token } from "./token.js";
import { showVerdict } from "./verdict.js";

const REFRESH_MS = 1000;

const rates = new Rates();
let shown = null; // the state that is on the screen
let stale = false;

function showHeader({ name, metrics, persistence, uptime, readAt }) {
  for (const element of document.querySelectorAll(".node-name")) show(element, name);
  const clients = counted(metrics.sum("connected_clients"), "TCP client");
  show(byId("about"), [metrics.values("build_info", "version")[0], `up ${age(uptime)}`, clients,
    `persistence: ${persistence.mode}`, `updated ${clock(readAt)}`].join(" · "));
}

async function showState(state) {
  await showEvents(state);
  if (rates.add(state.metrics)) addEvent(`${state.name} has restarted`, "warn");
  for (const part of [showHeader, showProgress, showTiles, showNodes, showRing, showResync, showCommands, showDrops])
    part(state, rates);
  showVerdict(findings(state, rates), state.name);
  if (stale) addEvent(`${state.name} answers this page again`, "ok");
  byId("figures").hidden = false;
  shown = state;
  stale = false;
  showInsight(state); // not awaited, because a node that hangs delays these answers
}

function showLoading({ node_id: name, progress }) {
  showVerdict([{ level: "warn", title: `${name} is loading its data`, detail: "It serves clients afterwards." }], name);
  showProgress({ progress });
  stale = shown !== null;
}

function showFailure(error) {
  const name = shown?.name ?? "The node";
  const stopped = error instanceof NoAnswer && shown?.unready.some((reason) => reason.startsWith("stopping"));
  const level = stopped ? "warn" : "bad";
  let [title, cause] = [`${name} cannot be read`, sentence(error.message)];
  if (stopped) [title, cause] = [`${name} was stopped`, "It was asked to stop or restart."];
  else if (error instanceof NoAnswer)
    [title, cause] = [`${name} does not answer`, "It is down or restarting, or this browser cannot reach it."];
  const figures = shown ? ` The figures below are ${age((Date.now() - shown.readAt) / 1000)} old.` : "";
  const others = shown?.clustered ? " Another node's page shows how the cluster is doing." : "";
  showVerdict([{ level, title, detail: `${cause}${figures} This page keeps trying.${others}` }], shown?.name);
  showProgress({ progress: [] });
  if (!stale) addEvent(title, level);
  stale = true;
}

async function refresh() {
  try {
    await showState(await readState());
  } catch (error) {
    if (error.denied) {
      askForToken(error).then(refresh);
      return;
    }
    if (error.code === "loading") showLoading(error.body);
    else showFailure(error);
  }
  hideLogin();
  byId("forget").hidden = !token;
  document.body.classList.toggle("stale", stale);
  setTimeout(refresh, REFRESH_MS);
}

byId("forget").onclick = forgetToken;
refresh();
