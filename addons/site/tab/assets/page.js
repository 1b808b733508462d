// The button "Compute in this tab", on /give. Nothing is loaded or run before the visitor clicks it, or a project's
// button on another page.
import { costly, watchCosts } from "./costs.js";
import * as credit from "./credit.js";
import { find, section } from "./dom.js";
import * as farewell from "./farewell.js";
import { Supervisor } from "./supervisor.js";
import * as view from "./view.js";

const start = find("tab-start", HTMLButtonElement), stop = find("tab-stop", HTMLButtonElement);
const cores = find("tab-cores", HTMLInputElement), project = find("tab-project", HTMLSelectElement), file = find("tab-file", HTMLInputElement);
const invitationKey = `sheaf invitation ${section.dataset.cluster}`;
const phone = /Mobi|Android/.test(navigator.userAgent);
const iPad = navigator.userAgent.includes("Macintosh") && navigator.maxTouchPoints > 1;
/** What decides whether the tab takes large programs. Only Chromium reports its memory, in GiB. */
const device = { handheld: phone || iPad, deviceMemory: "deviceMemory" in navigator ? navigator.deviceMemory : Infinity };
const maxKeyFile = 4096;
/** Milliseconds for which a click on a project's button counts, while this page loads. */
const clickLasts = 30_000;

/** @type {Supervisor | undefined} Set while the tab computes. */
let agent;
/** What the visitor has agreed to pay, and why the work waits for a yes. */
let agreed = "", waitsFor = "";
/** The code of a link that was followed. It counts once the visitor starts. */
let invitation = "";

const rules = () => ({ cores: cores.valueAsNumber, project: project.value, memory: (phone ? 256 : 1024) << 20, paused: waitsFor !== "" });

const order = () => agent?.send(rules());

/** @param {Record<string, any>} message */
function hear(message) {
  if (message.ready) {
    if (invitation) localStorage.setItem(invitationKey, invitation);
    navigator.storage?.persist?.().catch(() => {}); // asks the browser not to evict the account's key
    showAccount();
    order(); // the visitor may have changed something meanwhile
  }
  if (message.invitation) invitation = message.invitation;
  for (const part of [farewell, view, credit]) part.hear(message);
}

async function compute() {
  const key = file.files?.[0];
  if (key && key.size > maxKeyFile) return view.note("That file is too large to be an account key. Choose the file account.key.");
  let account = { invitation: invitation || localStorage.getItem(invitationKey), keyFile: key && new Uint8Array(await key.arrayBuffer()) };
  file.value = "";
  agent = new Supervisor((message) => {
    if (message.invitation) account = { invitation: message.invitation, keyFile: undefined }; // a restarted agent must be the same machine
    hear(message);
  });
  view.began();
  await agent.run(() => ({ ...rules(), ...account, ...device, cluster: section.dataset.cluster, version: section.dataset.version }));
  agent = undefined;
  waitsFor = "";
  farewell.send();
  credit.interrupted();
  view.ended();
}

/** Asks where computing costs more than the visitor has agreed to, and reports whether it has to wait. */
async function ask() {
  const cost = await costly();
  waitsFor = cost && !agreed.includes(cost) ? cost : "";
  view.ask(waitsFor, agent !== undefined);
  order();
  return waitsFor !== "";
}

async function begin() {
  agreed += waitsFor;
  if (await ask() || agent) return;
  try {
    await navigator.locks.request("sheaf", { ifAvailable: true }, (lock) =>
      lock ? compute() : view.note("Another tab in this browser is already computing. Add more cores in that tab, or stop it first."));
  } catch (error) {
    view.note(`This browser blocks storage for this site, which the tab needs for its key and tasks (${error.message}). Allow site data, and try again.`);
  }
}

/** Reports, once, whether the visitor came here by clicking a project's button (start.js in addons/site/web). */
function cameByButton() {
  try {
    const click = JSON.parse(sessionStorage.getItem("sheaf click") ?? "{}");
    sessionStorage.removeItem("sheaf click");
    return click.href === location.href && Date.now() - click.time < clickLasts && project.value !== "";
  } catch {
    return false;
  }
}

start.addEventListener("click", (event) => event.isTrusted && begin());
stop.addEventListener("click", () => {
  view.stopping();
  agent?.stop();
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
credit.onAppear(() => agent);
// On a busy device, Chromium can drop a page before pagehide has sent the farewell. Phones may skip beforeunload.
for (const leaving of ["beforeunload", "pagehide"]) addEventListener(leaving, () => agent?.kill());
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
const clicked = cameByButton(); // before followLink changes the address
followLink();
if (crossOriginIsolated && navigator.locks) start.disabled = false;
else view.note(isSecureContext ? "This browser is too old to compute. The program below works without a browser." : "Computing in a browser requires HTTPS. The program below works without a browser.");
if (clicked && !start.disabled) begin();
