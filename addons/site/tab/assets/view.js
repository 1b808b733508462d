// Shows what the tab does, in the section that templates/tab.html in addons/site/web has laid out.
import { count, find, link, make, plural, section, show, span } from "./dom.js";
import { outputs, showProjects } from "./projects.js";

const start = find("tab-start", HTMLButtonElement), stop = find("tab-stop", HTMLButtonElement), about = find("tab-about", HTMLElement);
const allProjects = [...about.childNodes], title = document.title;

/** A rough figure: a busy core of a laptop takes about 5 W, one of a desktop 15. */
const wattsPerCore = 10;
const mostSquares = 600, mostResults = 5;

let beganAt = 0, delivered = 0, running = false, slots = 1;
/** Why the cluster last had no task for this tab. The next result shows that this is out of date. */
let passedBy = "";
/** @type {Map<number, string>} why attempts brought no result, until they are reported */
const givenBack = new Map();

/** @typedef {import("./projects.js").Task} Task */

/** @param {string} text */
export function note(text) {
  Object.assign(find("tab-note", HTMLElement), { textContent: text, hidden: text === "" });
}

/** @param {number} n */
export function cores(n) {
  slots = n;
  show("cores", plural(n, "core"));
  show("watts", String(n * wattsPerCore));
}

/** @param {HTMLOptionElement} option */
export function project(option) {
  about.replaceChildren(...option.value ? [option.dataset.about ?? ""] : allProjects);
}

/** @type {(cost: string, begun: boolean) => void} */
export function ask(cost, begun) {
  note(cost && `${cost}${begun ? "Computing is paused. " : ""}Do you want to compute anyway?`);
  Object.assign(start, { hidden: begun && !cost, textContent: cost ? "Yes, compute" : "Compute in this tab" });
}

export function began() {
  section.classList.add("begun");
  for (const part of section.querySelectorAll(".before, .during")) part.toggleAttribute("hidden", part.matches(".before"));
  [beganAt, delivered, running] = [Date.now(), 0, true];
  start.hidden = find("tab-back", HTMLElement).hidden = true;
  Object.assign(stop, { hidden: false, disabled: false });
  show("state", "Getting ready");
  show("reason", "Downloading the Sheaf client (2 MB).");
  show("delivered", "0");
  note("");
  stop.focus();
  scrollTo(0, 0);
}

export function stopping() {
  running = false;
  stop.disabled = true;
  show("state", "Stopping");
  show("reason", "Delivering results and handing back tasks that could not be saved.");
  showProjects([], [], slots);
}

export function ended() {
  running = false;
  [start.hidden, stop.hidden] = [false, true];
  start.textContent = "Compute in this tab";
  start.focus();
  find("tab-back", HTMLElement).hidden = false;
  show("state", delivered > 0 ? "Stopped. Thank you!" : "Stopped");
  show("reason", "Nothing is running. You can close this tab, or start again.");
  showProjects([], [], slots);
  document.title = title;
}

/** @param {(Node | string)[]} parts */
function log(...parts) {
  const results = find("tab-results", HTMLElement), time = new Date().toLocaleTimeString([], { hourCycle: "h23" });
  results.prepend(make("li", {}, make("span", { className: "soft" }, time), make("span", {}, ...parts)));
  results.children[mostResults]?.remove();
}

/** @param {Task & {kind: string, text: string, attempt: number, accepted: boolean}} event */
function showEvent(event) {
  if (event.kind === "failed") return void givenBack.set(event.attempt, event.text);
  if (event.kind === "passed_by") passedBy = event.text;
  if (event.kind !== "acknowledged") return note(event.text);
  const why = givenBack.get(event.attempt), taken = event.accepted && why === undefined;
  givenBack.delete(event.attempt);
  if (taken) show("delivered", count(++delivered));
  if (taken && find("tab-note", HTMLElement).textContent === passedBy) note("");
  const fate = taken ? "delivered" : why === undefined ? "not needed any more" : `given back (${why})`;
  log(`Task ${count(event.index)} of `, link(`/jobs/${event.job}`, event.title), `: ${fate}`);
  const harvest = find("tab-harvest", HTMLElement);
  harvest.append(make("i", { className: taken ? "" : "unused" }));
  if (harvest.children.length > mostSquares) harvest.firstChild?.remove();
}

/** @param {Record<string, any>} message of addons/site/sheaf-tab */
export function hear({ status, event, preview, key, failed, restarted, taskRestarted }) {
  if (status && running) {
    const projects = status.projects.map((/** @type {import("./projects.js").Project} */ p) => p.projectTitle ? `“${p.projectTitle}”` : p.project);
    const whom = projects.length === 1 ? projects[0] : plural(projects.length, "project");
    show("state", status.paused ? "Paused" : projects.length > 0 ? `Computing for ${whom}` : "Waiting for work");
    show("reason", status.paused ? "" : status.reason);
    show("time", span((Date.now() - beganAt) / 1000));
    show("account", `The current account is ${status.account}.`);
    showProjects(status.projects, status.tasks, slots);
    document.title = `${count(delivered)} delivered: ${document.querySelector(".brand")?.textContent}`;
  }
  if (restarted) {
    show("state", "Restarting");
    show("reason", "Your saved results and your credit are safe.");
    showProjects([], [], slots);
    log(`Restarted, because ${restarted}.`);
  }
  if (taskRestarted) log("Restarted a task that stopped responding.");
  if (event) showEvent(event);
  if (preview) outputs.set(preview.project, preview);
  if (key) {
    const place = find("tab-save", HTMLElement);
    place.querySelector("a")?.setAttribute("href", URL.createObjectURL(new Blob([key], { type: "application/octet-stream" })));
    place.hidden = false;
  }
  if (failed) note(`This tab cannot continue: ${failed.split("\n")[0]}.`); // the other lines are what failed because of it
}
