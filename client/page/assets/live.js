// What changes by itself is shown as it does. Buttons and forms are left alone, so that nobody
// loses the place where they are.
"use strict";

async function renew() {
  /** @type {NodeListOf<HTMLElement>} */
  const live = document.querySelectorAll("[data-live]");
  if (live.length && !document.hidden) {
    try {
      const answer = await fetch(location.pathname, { headers: { Accept: "text/html" } });
      if (answer.ok) {
        const fresh = new DOMParser().parseFromString(await answer.text(), "text/html");
        document.title = fresh.title;
        const forms = (page) => page.querySelector(".buttons")?.textContent;
        if (forms(fresh) !== forms(document)) location.reload(); // it was steered from elsewhere
        for (const part of live) {
          const now = fresh.querySelector(`[data-live="${part.dataset.live}"]`);
          if (now && now.innerHTML !== part.innerHTML && !part.contains(document.activeElement)) part.innerHTML = now.innerHTML;
        }
      }
    } catch { /* the client has ended, or restarts: what stands there is the last that was known */ }
  }
  setTimeout(renew, 2000);
}
setTimeout(renew, 2000);

for (const slider of document.querySelectorAll("input")) {
  if (slider.type === "range") slider.addEventListener("input", () => { slider.form.querySelector("output").value = slider.value; });
}
