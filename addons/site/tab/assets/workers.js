// Starts the tasks' workers. In Firefox, the page does that on the agent's behalf.
//
// While a debugger or WebDriver is watching, Firefox can block forever when one worker starts another: parent and child
// wait on the same condition variable, and only the child is woken. The parent cannot even be terminated after that.

const inFirefoxWorker = "InternalError" in globalThis && !("document" in globalThis); // no other browser has this class

const ownWorker = () => new Worker(new URL("task.js", import.meta.url), { type: "module" });

export const startWorker = () => inFirefoxWorker ? new HostedWorker() : ownWorker();

/** Stands in for a worker that the page runs. Messages bypass the page, whose policy forbids WebAssembly modules. */
class HostedWorker {
  /** @type {(event: MessageEvent) => void} */
  onmessage = () => {};
  /** @type {(event: ErrorEvent) => void} */
  onerror = () => {};
  #task = new MessageChannel();
  #page = new MessageChannel();

  constructor() {
    this.#task.port1.onmessage = (event) => this.onmessage(event);
    this.#page.port1.onmessage = ({ data: message }) => this.onerror(new ErrorEvent("error", { message }));
    const ports = { task: this.#task.port2, control: this.#page.port2 };
    postMessage({ startWorker: ports }, { transfer: Object.values(ports) });
  }

  /** @param {object} message */
  postMessage(message) {
    this.#task.port1.postMessage(message);
  }

  terminate() {
    this.#task.port1.close();
    this.#page.port1.postMessage("terminate");
  }
}

/** The workers that the page runs for one agent. */
export class WorkerHost {
  /** @type {Set<() => void>} */
  #ends = new Set();

  /** @param {{task: MessagePort, control: MessagePort}} ports from a HostedWorker */
  start({ task, control }) {
    const worker = ownWorker();
    const end = () => {
      worker.terminate();
      control.close();
      this.#ends.delete(end);
    };
    this.#ends.add(end);
    control.onmessage = end;
    worker.onerror = (event) => {
      event.preventDefault();
      control.postMessage(event.message ?? "");
    };
    worker.postMessage(null, [task]);
  }

  terminateAll() {
    for (const end of this.#ends) end();
  }
}
