// Shows the progress of loading, backups and restores.

import { bar, byId, show } from "./dom.js";
import { counted, percent } from "./format.js";

const LABELS = { load: "Loading the data", backup: "Backup", verify: "Checking an archive", restore: "Restore" };

export function showProgress({ progress }) {
  byId("progress").hidden = !progress.length;
  show(byId("progress"), ...progress.map(({ task, fraction, items }) =>
    bar(LABELS[task] ?? task, `${percent(fraction)}, ${counted(items, "item")}`, fraction)));
}
