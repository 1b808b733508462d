// Shows a card for each project that the tab works for, with its running tasks. Cards and rows outlast their tasks:
// otherwise short tasks would make the page flicker, and nobody could read a description.
import { count, find, link, make, setText, span } from "./dom.js";
import { Preview } from "./preview.js";

/**
 * @typedef {{project: string, title: string, job: string, index: number, seconds?: number, done?: number, compiling?: boolean}} Task
 * @typedef {Task & {projectTitle: string, people: string, description: string, picture: string}} Project a project,
 *   with one of the tasks that the tab holds
 */

/** Above this number of cards, those of idle projects are removed. */
const maxCards = 3;

class Row {
  #job = link("", "");
  #state = make("span", { className: "soft" });
  #bar = make("progress", { ariaLabel: "Task progress" });
  element = make("li", {}, this.#job, " ", this.#state);

  /** @param {Task} task */
  constructor(task) {
    this.#name(task);
  }

  /** @param {Task} task */
  #name(task) {
    this.#job.setAttribute("href", `/jobs/${task.job}`);
    setText(this.#job, task.title);
  }

  /** @param {Task} task */
  run(task) {
    this.#name(task);
    setText(this.#state, `Task ${count(task.index)}, ${task.compiling ? "preparing its program" : "running"} for ${span(task.seconds)}`);
    if (task.done === undefined) this.#bar.removeAttribute("value");
    else this.#bar.setAttribute("value", String(task.done));
    if (!this.#bar.parentNode) this.element.append(this.#bar);
  }

  /** @param {string} text */
  rest(text) {
    setText(this.#state, text);
    this.#bar.remove();
  }
}

class Card {
  #name = link("", "");
  #people = make("p", { className: "soft", dir: "auto" });
  #description = make("p", { dir: "auto" });
  #list = make("ul", { ariaLabel: "Running tasks" });
  /** @type {Row[]} */
  #rows = [];
  preview = new Preview();

  /** @param {Project} project */
  constructor(project) {
    const picture = make("img", { src: project.picture, alt: "", onerror: () => picture.remove() });
    this.#name.setAttribute("href", `/projects/${project.project}`);
    const name = make("h2", { dir: "auto" }, this.#name);
    this.element = make("article", { className: "panel story" }, picture, name, this.#description, this.#people, this.#list, this.preview.element);
    this.#addRow(project);
  }

  /** @param {Task} task */
  #addRow(task) {
    const row = new Row(task);
    this.#rows.push(row);
    this.#list.append(row.element);
  }

  /** @type {(project: Project | undefined, tasks: Task[], cores: number) => void} */
  update(project, tasks, cores) {
    if (project) {
      setText(this.#name, project.projectTitle || project.project);
      setText(this.#description, project.description);
      setText(this.#people, project.people);
      this.#people.hidden = !project.people;
    }
    for (const task of tasks.slice(this.#rows.length)) this.#addRow(task);
    for (const row of this.#rows.splice(Math.max(tasks.length, project ? cores : 1))) row.element.remove();
    this.#rows.forEach((row, i) => i < tasks.length ? row.run(tasks[i]) : row.rest(project ? "Waiting for the next task" : "No task is running"));
  }
}

/** @type {Map<string, Card>} by project, oldest first */
const cards = new Map();

/** @type {Map<string, import("./preview.js").Output>} The latest output of each project. It can arrive before the card is made. */
export const outputs = new Map();

/** @type {(projects: Project[], tasks: Task[], cores: number) => void} */
export function showProjects(projects, tasks, cores) {
  for (const project of projects.filter((p) => !cards.has(p.project))) {
    const card = new Card(project);
    cards.set(project.project, card);
    find("tab-tasks", HTMLElement).append(card.element);
  }
  for (const [name, card] of cards) {
    const project = projects.find((p) => p.project === name);
    card.update(project, tasks.filter((task) => task.project === name), cores);
    card.preview.update(outputs.get(name));
    if (!project && cards.size > maxCards) {
      card.element.remove();
      cards.delete(name);
      outputs.delete(name);
    }
  }
}
