// Keeps the parts of the page that are marked data-live up to date. It never reloads the page, and no text field is in
// such a part, so nothing that the owner is typing can be lost.
"use strict";

/**
 * Changes a node's children to match those of another. Nodes are reused, so the focus stays and pictures don't flicker.
 * @param {Node} shown
 * @param {Node} fresh
 */
function patch(shown, fresh) {
  while (shown.childNodes.length > fresh.childNodes.length) shown.lastChild.remove();
  [...fresh.childNodes].forEach((wanted, i) => {
    const old = shown.childNodes[i];
    if (!old) shown.appendChild(wanted);
    else if (old instanceof Element && old.cloneNode().isEqualNode(wanted.cloneNode())) patch(old, wanted);
    else if (!old.isEqualNode(wanted)) old.replaceWith(wanted);
  });
}

/** @param {Document} page */
const clientOf = (page) => page.querySelector("meta[name=client]")?.getAttribute("content");

/** Fetches the current page and shows what has changed. It throws if the client does not answer. */
async function update() {
  const path = document.querySelector("nav [aria-current]").getAttribute("href"); // not the address of a refused form
  const answer = await fetch(path, { signal: AbortSignal.timeout(15e3) });
  const fresh = new DOMParser().parseFromString(await answer.text(), "text/html");
  if (clientOf(fresh) !== clientOf(document)) throw new Error("another program has taken the port");
  document.title = fresh.title;
  for (const part of document.querySelectorAll("[data-live]")) {
    const wanted = fresh.querySelector(`[data-live="${part.getAttribute("data-live")}"]`);
    if (wanted) patch(part, wanted);
  }
}

async function follow() {
  const gone = document.getElementById("gone");
  if (!document.hidden) gone.hidden = await update().then(() => true, () => false);
  if (document.hidden || !gone.hidden) document.title = "Sheaf"; // the state in the title would go stale
  setTimeout(follow, 2000);
}
if (document.querySelector("[data-live]") && document.querySelector("nav")) setTimeout(follow, 1000);

for (const slider of document.querySelectorAll("input")) {
  if (slider.type === "range") slider.addEventListener("input", () => { slider.form.querySelector("output").value = slider.value; });
}
