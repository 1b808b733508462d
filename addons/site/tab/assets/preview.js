// Shows the line and the picture that one of the tab's tasks produced (addons/site/preview). A stranger's program wrote
// them, so the line is only ever text, and only the picture's pixels reach the page.
import { count, make, setText } from "./dom.js";

/** @typedef {{project: string, index: number, line: string, png: Uint8Array<ArrayBuffer>}} Output */

/** Milliseconds for which an output stays, so that it can be read, and so that short tasks cannot make the page flash. */
const shownFor = 2000;

export class Preview {
  #caption = make("figcaption", {});
  #canvas = Object.assign(document.createElement("canvas"), { role: "img", ariaLabel: "The picture that your task drew" });
  #line = make("samp", { dir: "auto" });
  element = make("figure", { className: "preview", hidden: true }, this.#caption, this.#canvas, this.#line);
  /** @type {Output | undefined} */
  #shown;
  #shownAt = -Infinity;

  /** @param {Output | undefined} output the latest one */
  async update(output) {
    if (!output || output === this.#shown || performance.now() - this.#shownAt < shownFor) return;
    [this.#shown, this.#shownAt] = [output, performance.now()];
    const picture = await createImageBitmap(new Blob([output.png], { type: "image/png" })).catch(() => undefined); // missing or damaged
    if (picture) {
      Object.assign(this.#canvas, { width: picture.width, height: picture.height }).getContext("2d")?.drawImage(picture, 0, 0);
      picture.close();
    }
    setText(this.#caption, `Your result for task ${count(output.index)}`);
    setText(this.#line, output.line);
    this.#canvas.hidden = !picture;
    this.element.hidden = !picture && !output.line;
  }
}
