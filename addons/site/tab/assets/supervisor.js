// Runs the agent's worker, and replaces it if it hangs or crashes. The new worker finds the tasks, results and
// checkpoints of the old one in the browser's storage.
import { watch } from "./watchdog.js";
import { WorkerHost } from "./workers.js";

/** Unanswered pings before a worker is replaced. The number doubles with each restart, in case the device is just slow. */
const patience = 15;
/** How often a worker is replaced without a result being delivered in between. */
const maxRestarts = 3;
/** Milliseconds that a worker gets to stop by itself. The client tries to deliver its results for three seconds. */
const stopWithin = 5000;

export class Supervisor {
  /** @type {Worker | undefined} The worker, once its client takes orders. */
  #ready;
  #stopping = false;
  #restarts = 0;
  /** @type {(fault?: string) => void} Ends the current worker. */
  #end = () => {};
  #hear;

  /** @param {(message: Record<string, any>) => void} hear receives the agent's messages */
  constructor(hear) {
    this.#hear = hear;
  }

  /**
   * Resolves when the agent has ended for good.
   * @param {() => object} firstOrder returns the order that starts a worker
   */
  async run(firstOrder) {
    for (;;) {
      const fault = await this.#runWorker(firstOrder());
      if (!fault || this.#stopping) return;
      if (++this.#restarts > maxRestarts) return this.#hear({ failed: `${fault}, and restarting it did not help; reload the page` });
      this.#hear({ restarted: fault });
    }
  }

  /**
   * Sends an order, and reports whether the agent was ready for it.
   * @param {object} order
   */
  send(order) {
    this.#ready?.postMessage(order);
    return this.#ready !== undefined;
  }

  /** Lets the agent deliver its results, and ends it whether it responds or not. */
  stop() {
    this.#stopping = true;
    if (this.send({ stop: true })) setTimeout(this.#end, stopWithin);
    else this.#end();
  }

  kill() {
    this.#end();
  }

  /** @type {(order: object) => Promise<string | undefined>} Resolves to the fault, if a new worker might do better. */
  #runWorker(order) {
    const worker = new Worker(new URL("agent.js", import.meta.url), { type: "module" });
    const tasks = new WorkerHost();
    let answered = false, reported = false;
    const ping = () => {
      const alive = answered && (reported || !this.#ready); // the script answers pings, and the client reports its status
      if (alive) answered = reported = false;
      worker.postMessage({ ping: true });
      return alive;
    };
    const unwatch = watch(() => patience << this.#restarts, ping, () => this.#end("the client stopped responding"));
    worker.onmessage = ({ data }) => {
      if (data.ready) this.#ready = worker;
      if (data.event?.accepted) this.#restarts = 0;
      if (data.status) reported = true;
      if (data.pong) answered = true;
      else if (data.startWorker) tasks.start(data.startWorker);
      else if (data.ended) this.#end(data.fault);
      else this.#hear(data);
    };
    worker.onerror = (event) => {
      event.preventDefault();
      if (event.message) return this.#end(`the client crashed (${event.message})`);
      this.#hear({ failed: "the coordinator that served this page is not responding; reload the page, or open it on another coordinator" });
      this.#end();
    };
    worker.postMessage(order);
    return new Promise((resolve) => {
      this.#end = (fault) => {
        unwatch();
        worker.onmessage = worker.onerror = null;
        worker.terminate();
        tasks.terminateAll();
        this.#ready = undefined;
        resolve(fault);
      };
    });
  }
}
