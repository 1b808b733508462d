// Shows what the tab does, in the section that templates/tab.html in internal/web has laid out.

/** @type {<T extends HTMLElement>(id: string, kind: new () => T) => T} */
export const find = (id, kind) => {
  const element = document.getElementById(id);
  if (!(element instanceof kind)) throw new Error(`the page lacks ${id}`);
  return element;
};

export const section = find("tab", HTMLElement);
const start = find("tab-start", HTMLButtonElement), stop = find("tab-stop", HTMLButtonElement), about = find("tab-about", HTMLElement);
const allProjects = [...about.childNodes], title = document.title;

/** A rough figure: a busy core of a laptop takes about 5 W, one of a desktop 15. */
const wattsPerCore = 10;
const mostSquares = 600, mostResults = 8;

let beganAt = 0, delivered = 0, running = false, slots = 1;
/** @type {Map<number, string>} why attempts brought no result, until they are reported */
const givenBack = new Map();

/** @type {(name: string, text: string) => void} */
function show(name, text) {
  const place = section.querySelector(`[data-shows=${name}]`);
  if (place && place.textContent !== text) place.textContent = text;
}

/** @type {(tag: string, properties: object, ...children: (Node | string)[]) => HTMLElement} */
function make(tag, properties, ...children) {
  const element = Object.assign(document.createElement(tag), properties);
  element.append(...children);
  return element;
}

const count = (/** @type {number} */ n) => String(n).replace(/\B(?=(\d{3})+$)/g, "\u202f");

/** @param {number} seconds */
function span(seconds) {
  const minutes = Math.floor(seconds / 60);
  if (minutes >= 60) return `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
  return minutes >= 2 ? `${minutes} min` : `${Math.floor(seconds)} s`;
}

/** @typedef {{project: string, app: string, job: string, index: number}} Task */

// Links open in another tab, since leaving this one stops it.
const link = (/** @type {Task} */ task) => make("a", { href: `/jobs/${task.job}`, target: "_blank" }, task.app);

/** @param {string} text */
export function note(text) {
  Object.assign(find("tab-note", HTMLElement), { textContent: text, hidden: text === "" });
}

/** @param {number} n */
export function cores(n) {
  slots = n;
  show("cores", n === 1 ? "1 core" : `${n} cores`);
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
}

export function stopping() {
  running = false;
  stop.disabled = true;
  show("state", "Stopping");
  show("reason", "Delivering results and handing back tasks that could not be saved.");
  showTasks([]);
}

export function ended() {
  running = false;
  [start.hidden, stop.hidden] = [false, true];
  start.textContent = "Compute in this tab";
  start.focus();
  find("tab-back", HTMLElement).hidden = false;
  show("state", delivered > 0 ? "Stopped. Thank you!" : "Stopped");
  show("reason", "Nothing is running. You can close this tab, or start again.");
  showTasks([]);
  document.title = title;
}

/** @param {(Task & {seconds: number, done?: number})[]} tasks */
function showTasks(tasks) {
  const cards = tasks.map((task) => make("li", {},
    link(task), ` for ${task.project}`, make("p", { className: "soft" }, `Task ${count(task.index)}, for ${span(task.seconds)}`),
    make("progress", { ariaLabel: "Task progress", ...task.done === undefined ? {} : { value: task.done } })));
  while (running && cards.length < slots) cards.push(make("li", { className: "soft" }, "This core is waiting for its next task."));
  const list = find("tab-tasks", HTMLElement);
  if (!list.contains(document.activeElement)) list.replaceChildren(...cards);
}

/** @param {Task & {kind: string, text: string, attempt: number, accepted: boolean}} event */
function showEvent(event) {
  if (event.kind === "failed") return void givenBack.set(event.attempt, event.text);
  if (event.kind !== "acknowledged") return note(event.text);
  const why = givenBack.get(event.attempt), taken = event.accepted && why === undefined;
  givenBack.delete(event.attempt);
  if (taken) show("delivered", count(++delivered));
  const fate = taken ? "delivered" : why === undefined ? "not needed any more" : `given back (${why})`;
  const results = find("tab-results", HTMLElement), harvest = find("tab-harvest", HTMLElement);
  results.prepend(make("li", {}, make("span", { className: "soft" }, new Date().toLocaleTimeString([], { hourCycle: "h23" })),
    make("span", {}, `Task ${count(event.index)} of `, link(event), ` for ${event.project}: ${fate}`)));
  harvest.append(make("i", { className: taken ? "" : "unused" }));
  results.children[mostResults]?.remove();
  if (harvest.children.length > mostSquares) harvest.firstChild?.remove();
}

/** @param {Record<string, any>} message of cmd/sheaf-tab */
export function hear({ status, credit, event, key, failed }) {
  if (status && running) {
    const projects = [...new Set(status.tasks.map((/** @type {Task} */ task) => task.project))];
    show("state", status.paused ? "Paused" : status.working ? `Computing${projects.length ? ` for ${projects.join(" and ")}` : ""}` : "Waiting for work");
    show("reason", status.paused ? "" : status.reason);
    show("time", span((Date.now() - beganAt) / 1000));
    show("account", `The current account is ${status.account}.`);
    showTasks(status.tasks);
    document.title = `${count(delivered)} delivered: Sheaf`;
  }
  if (credit) {
    show("valid", count(credit.valid));
    show("credit", count(credit.credit));
  }
  if (event) showEvent(event);
  if (key) {
    const place = find("tab-save", HTMLElement);
    place.querySelector("a")?.setAttribute("href", URL.createObjectURL(new Blob([key], { type: "application/octet-stream" })));
    place.hidden = false;
  }
  if (failed) note(`This tab cannot continue: ${failed.split("\n")[0]}.`); // the other lines are what failed because of it
}
