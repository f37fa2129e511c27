// The form that asks for a token.
// It appears only when the node refuses the page, because a client certificate may be enough.

import { byId, show } from "./dom.js";
import { sentence } from "./format.js";
import { setToken } from "./token.js";

const WRONG_TOKEN = "This node does not know that token.";
const REASONS = {
  unauthenticated: "",
  bad_token: WRONG_TOKEN,
  no_certificate: "This node needs a client certificate, and the browser showed no valid one. " +
    "Import one (see doc/operate/CERTIFICATES.md) and restart the browser.",
};

function submitted() {
  return new Promise((resolve) => {
    byId("login").onsubmit = (event) => {
      event.preventDefault();
      const text = byId("token").value.trim();
      byId("token").value = "";
      const sendable = /^[!-~]{1,1024}$/.test(text); // anything else is not valid in an HTTP header
      show(byId("login-error"), sendable ? "" : WRONG_TOKEN);
      if (sendable) resolve(text);
    };
  });
}

// Returns when a token has been entered.
export async function askForToken(refusal) {
  setToken("");
  for (const id of ["verdict", "figures", "forget"]) byId(id).hidden = true;
  document.title = "Token needed · Slipring";
  show(byId("about"));
  show(byId("login-error"), REASONS[refusal.code] ?? sentence(refusal.message));
  byId("login").hidden = false;
  byId("token").focus();
  setToken(await submitted());
}

export function hideLogin() {
  if (byId("login").hidden) return;
  byId("login").hidden = true;
  byId("verdict").focus();
}

export function forgetToken() {
  setToken("");
  location.reload();
}
