// The button "Compute in this tab", on /give. Nothing is loaded or run before the visitor clicks it.
import { costly, watchCosts } from "./costs.js";
import * as view from "./view.js";

const { find, section } = view;
const start = find("tab-start", HTMLButtonElement), stop = find("tab-stop", HTMLButtonElement);
const cores = find("tab-cores", HTMLInputElement), project = find("tab-project", HTMLSelectElement), file = find("tab-file", HTMLInputElement);
const invitationKey = `sheaf invitation ${section.dataset.cluster}`;
const phone = /Mobi|Android/.test(navigator.userAgent);
const maxKeyFile = 4096;

/** @type {Worker | undefined} The agent's, while it runs. */
let agent;
let ready = false, stopping = false;
/** What the visitor has agreed to pay, and why the work waits for a yes. */
let agreed = "", waitsFor = "";
/** What a closing tab sends, and to whom. */
let farewell = { request: /** @type {Uint8Array<ArrayBuffer> | undefined} */ (undefined), to: [location.origin] };
/** The code of a link that was followed. It counts once the visitor starts. */
let invitation = "";

const rules = () => ({ cores: cores.valueAsNumber, project: project.value, memory: (phone ? 256 : 1024) << 20, paused: waitsFor !== "" });

function order() {
  if (ready) agent?.postMessage(stopping ? { stop: true } : rules());
  else if (stopping) agent?.dispatchEvent(new MessageEvent("message", { data: { ended: true } })); // it is still loading
}

/** @param {Record<string, any>} message */
function hear(message) {
  if (message.ready) {
    ready = true;
    if (invitation) localStorage.setItem(invitationKey, invitation);
    navigator.storage?.persist?.().catch(() => {}); // asks the browser not to evict the account's key
    showAccount();
    order(); // the visitor may have changed something meanwhile
  }
  if (message.invitation) invitation = message.invitation;
  if (message.farewell) farewell.request = message.farewell;
  if (message.status?.members.length) farewell.to = message.status.members.map((/** @type {string} */ url) => new URL(url).origin);
  view.hear(message);
}

async function compute() {
  const key = file.files?.[0];
  if (key && key.size > maxKeyFile) return view.note("That file is too large to be an account key. Choose the file account.key.");
  const first = {
    ...rules(), cluster: section.dataset.cluster, version: section.dataset.version,
    invitation: invitation || localStorage.getItem(invitationKey), keyFile: key && new Uint8Array(await key.arrayBuffer()),
  };
  file.value = "";
  const worker = agent = new Worker(new URL("agent.js", import.meta.url), { type: "module" });
  view.began();
  stop.focus();
  await new Promise((ended) => {
    worker.onmessage = ({ data }) => data.ended ? ended(undefined) : hear(data);
    worker.onerror = () => ended(hear({ failed: "the coordinator that served this page is not responding; reload the page, or open it on another coordinator" }));
    worker.postMessage(first);
  });
  sayFarewell();
  view.ended();
}

// Gives back what the tab holds. Each coordinator is told, since any may be gone; the cluster does it once.
function sayFarewell() {
  agent?.terminate();
  if (farewell.request) for (const to of farewell.to) navigator.sendBeacon(`${to}/v1/requests`, farewell.request);
  agent = farewell.request = undefined;
  ready = stopping = false;
  waitsFor = "";
}

/** Asks where computing costs more than the visitor has agreed to, and reports whether it has to wait. */
async function ask() {
  const cost = await costly();
  waitsFor = cost && !agreed.includes(cost) ? cost : "";
  view.ask(waitsFor, agent !== undefined);
  order();
  return waitsFor !== "";
}

start.addEventListener("click", async (event) => {
  if (!event.isTrusted) return;
  agreed += waitsFor;
  if (await ask() || agent) return;
  try {
    await navigator.locks.request("sheaf", { ifAvailable: true }, (lock) =>
      lock ? compute() : view.note("Another tab in this browser is already computing. Add more cores in that tab, or stop it first."));
  } catch (error) {
    view.note(`This browser blocks storage for this site, which the tab needs for its key and tasks (${error.message}). Allow site data, and try again.`);
  }
});
stop.addEventListener("click", () => {
  stopping = true;
  view.stopping();
  order();
});
cores.addEventListener("input", () => {
  view.cores(cores.valueAsNumber);
  order();
});
project.addEventListener("change", () => view.project(project.selectedOptions[0]));
find("tab-own", HTMLElement).addEventListener("click", ({ target }) => {
  if (!(target instanceof HTMLButtonElement)) return;
  invitation = "";
  localStorage.removeItem(invitationKey);
  showAccount();
  view.note(agent ? "The change takes effect after you stop and start again." : "");
});
addEventListener("pagehide", sayFarewell);
addEventListener("pageshow", ({ persisted }) => persisted && location.reload());
addEventListener("hashchange", followLink);
watchCosts(() => agent && ask());

function showAccount() {
  let kept = null;
  try {
    kept = localStorage.getItem(invitationKey);
  } catch { /* the click says so */ }
  find("tab-own", HTMLElement).hidden = !(invitation || kept);
}

function followLink() {
  const code = new URLSearchParams(location.hash.slice(1)).get("invitation");
  if (!code) return;
  invitation = code;
  history.replaceState(null, "", location.pathname + location.search); // it is a secret
  view.note("This link connects the tab to an account. The next time you start, credit will go to the person who created the link.");
  showAccount();
}

cores.max = String(navigator.hardwareConcurrency || 1);
cores.valueAsNumber = phone ? 1 : Math.max(1, Number(cores.max) >> 1);
view.cores(cores.valueAsNumber);
view.project(project.selectedOptions[0]);
showAccount();
followLink();
if (crossOriginIsolated && navigator.locks) start.disabled = false;
else view.note(isSecureContext ? "This browser is too old to compute. The program below works without a browser." : "Computing in a browser requires HTTPS. The program below works without a browser.");
