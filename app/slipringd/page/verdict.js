// The banner at the top, and the tab's title.

import { byId, html, show } from "./dom.js";

const SIGNS = { ok: "✓", warn: "▲", bad: "✕" };

export function showVerdict([worst, ...others], name = "") {
  const line = ({ level, title, detail }) =>
    html("li", {}, html("strong", { class: level }, `${title}.`), ` ${detail}`);
  byId("verdict").hidden = false;
  byId("verdict").dataset.level = worst.level;
  byId("headline").className = worst.level;
  show(byId("headline"), worst.title);
  show(byId("findings"), html("li", {}, worst.detail), ...others.map(line));
  document.title = `${SIGNS[worst.level]} ${worst.title} · Slipring ${name}`;
}
