// Makes elements. A string always becomes a text node, so nothing that a node sends can become markup.

export const byId = (id) => document.getElementById(id);

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children);
  return element;
}

export const html = (tag, attributes, ...children) => fill(document.createElement(tag), attributes, children);
export const svg = (tag, attributes, ...children) =>
  fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
export const note = (text) => html("p", { class: "note" }, text);

export function bar(label, text, value) {
  const caption = html("p", { class: "row" }, html("span", {}, label), html("span", {}, text));
  return html("div", {}, caption, html("progress", { value, "aria-label": label }));
}

// A cell is a string, an element, or a list of these.
export function table(headings, rows) {
  const head = html("tr", {}, ...headings.map((heading) => html("th", { scope: "col" }, heading)));
  const body = rows.map((cells) => html("tr", {}, ...cells.map((cell) => html("td", {}, ...[cell].flat()))));
  return html("table", {}, html("thead", {}, head), html("tbody", {}, ...body));
}

// Gives `parent` these children.
// Only what differs is replaced, so selected text and a screen reader's place survive a refresh.
export function show(parent, ...children) {
  children.forEach((child, index) => {
    const next = child instanceof Node ? child : new Text(child);
    const old = parent.childNodes[index];
    if (!old) parent.append(next);
    else if (old.cloneNode().isEqualNode(next.cloneNode())) show(old, ...next.childNodes);
    else old.replaceWith(next);
  });
  while (parent.childNodes.length > children.length) parent.lastChild.remove();
}
