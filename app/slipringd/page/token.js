// Keeps the token for as long as the tab lives.
// Where the browser forbids storage, it is kept until the page is loaded again.

const KEY = "slipring-token";

function stored(use) {
  try {
    return use(sessionStorage);
  } catch {
    return null;
  }
}

export let token = stored((storage) => storage.getItem(KEY)) ?? "";

export function setToken(text) {
  token = text;
  stored((storage) => (text ? storage.setItem(KEY, text) : storage.removeItem(KEY)));
}
