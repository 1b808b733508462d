// Helpers for the section that templates/tab.html in addons/site/web lays out. Text is never parsed as HTML.

/** @type {<T extends HTMLElement>(id: string, kind: new () => T) => T} */
export const find = (id, kind) => {
  const element = document.getElementById(id);
  if (!(element instanceof kind)) throw new Error(`the page lacks ${id}`);
  return element;
};

export const section = find("tab", HTMLElement);

/** @type {(element: Element | null, text: string) => void} Leaves unchanged text alone, so that it stays selected. */
export function setText(element, text) {
  if (element && element.textContent !== text) element.textContent = text;
}

/** @type {(name: string, text: string) => void} */
export const show = (name, text) => setText(section.querySelector(`[data-shows=${name}]`), text);

/** @type {(tag: string, properties: object, ...children: (Node | string)[]) => HTMLElement} */
export function make(tag, properties, ...children) {
  const element = Object.assign(document.createElement(tag), properties);
  element.append(...children);
  return element;
}

/** @type {(href: string, text: string) => HTMLElement} Opens in another tab, since leaving this one stops it. */
export const link = (href, text) => make("a", { href, target: "_blank" }, text);

export const count = (/** @type {number} */ n) => String(n).replace(/\B(?=(\d{3})+$)/g, "\u202f");

/** @type {(n: number, noun: string) => string} */
export const plural = (n, noun) => `${count(n)} ${noun}${n === 1 ? "" : "s"}`;

/** @param {number} seconds */
export function span(seconds) {
  const minutes = Math.floor(seconds / 60);
  if (minutes >= 60) return `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
  return minutes >= 2 ? `${minutes} min` : `${Math.floor(seconds)} s`;
}
