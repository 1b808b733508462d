// The agent's side of the workers that run programs: process_js.go in internal/sandbox calls it.
import { BUSY, FILLED, HELD, KILLED, PULSE, RUN, STATE, mailbox } from "./mailbox.js";
import { watch } from "./watchdog.js";
import { startWorker } from "./workers.js";

/** @typedef {import("./engine.js").Compiled} Compiled */

/**
 * The programs that ran last. While one is held here, the engine keeps the code that it has optimized for the next task.
 * @type {Map<string, Compiled>}
 */
const warm = new Map();
const mostWarm = 4;
/** @type {WeakSet<Compiled>} The large programs that have run. resident_js.go decides how long they are held. */
const warmResidents = new WeakSet();

/** Bytes that may wait for a child until its writer waits, too. */
const mostQueued = 4 << 20;

/** Bytes of replies after which the agent lets other events in. A large checkpoint would keep it from answering pings. */
const mostInARow = 2 << 20;

/**
 * Seconds of silence after which a child is ended. A child gives no sign of life while it compiles, unpacks or multiplies
 * matrices, so it gets more time for each MiB that it was sent. Each alarm doubles the base, in case the device is just slow.
 */
let patience = 15;
const patiencePerMiB = 10, maxPatience = 600;

/** A worker that runs one program, with a pipe each way. */
export class Child {
  /** The end of what it wrote to standard error. */
  said = "";
  /** The browser's stack has ended. */
  overflowed = false;
  /** It was ended because it gave no sign of life. */
  silent = false;
  /** @type {Compiled | undefined} What it has compiled. */
  compiled;
  /** Is called if the worker's script cannot be had. */
  onlost = () => this.#end("its worker could not be loaded");

  #worker = startWorker();
  #box = mailbox();
  #program;
  #resident;
  /** @type {Uint8Array[]} */
  #requests = [];
  /** @type {Uint8Array[]} */
  #replies = [];
  #queued = 0;
  #readInARow = 0;
  #sent;
  #ended = false;
  /** @type {(() => void)[]} */
  #waiting = [];
  #unwatch = watch(
    () => Math.min(patience + patiencePerMiB * this.#sent / 2 ** 20, maxPatience),
    () => Atomics.exchange(this.#box.words, PULSE, 0) !== 0,
    () => {
      patience *= 2;
      this.silent = true;
      this.#end("it stopped responding");
    });

  /**
   * @param {WebAssembly.Module} client
   * @param {string} program its digest, or "" if it is not to be kept warm here
   * @param {boolean} rehearsed it is to run to its end, even if the engine has not seen it
   * @param {Compiled} [resident] the program, if another child has compiled it
   */
  constructor(client, program, rehearsed, resident) {
    this.#program = program;
    this.#resident = resident;
    this.#sent = resident?.size ?? 0;
    this.#worker.onmessage = ({ data }) => {
      if (this.#ended) return;
      if (data.reply) this.#replies.push(data.reply);
      this.compiled ??= data.compiled;
      if (data.ended) this.#end(data.ended.said, data.ended.overflowed);
      this.#pump();
    };
    this.#worker.onerror = (event) => {
      event.preventDefault(); // or the page would take it for a crash of the agent
      if (event.message) this.#end(event.message);
      else if (!this.#ended) this.onlost();
    };
    const isWarm = resident ? warmResidents.has(resident) : warm.has(program);
    this.#worker.postMessage({ client, shared: this.#box.shared, rehearse: !rehearsed && !isWarm, resident });
  }

  /** @param {Uint8Array} bytes */
  async write(bytes) {
    this.#requests.push(bytes);
    this.#queued += bytes.length;
    this.#sent += bytes.length;
    this.#pump();
    await this.#until(() => this.#queued < mostQueued);
    if (this.#ended) throw new Error("the worker has ended");
  }

  async read() {
    if (this.#readInARow > mostInARow) {
      this.#readInARow = 0;
      await new Promise((later) => setTimeout(later));
    }
    await this.#until(() => this.#replies.length > 0);
    this.#readInARow += this.#replies[0]?.length ?? 0;
    return { done: this.#replies.length === 0, value: this.#replies.shift() };
  }

  /** @param {boolean} still */
  hold(still) {
    if (!this.#ended) this.#order(still ? HELD : RUN);
  }

  busy() {
    return Atomics.load(this.#box.words, BUSY);
  }

  kill() {
    this.#replies = [];
    this.#end("it was killed");
  }

  /** @param {number} state */
  #order(state) {
    Atomics.store(this.#box.words, STATE, state);
    Atomics.notify(this.#box.words, STATE);
  }

  /** @param {string} said */
  #end(said, overflowed = false) {
    if (this.#ended) return;
    Object.assign(this, { said, overflowed });
    this.#ended = true;
    this.#unwatch();
    this.#order(KILLED); // it ends at its next turn; terminate alone would let it compute for two more seconds
    Atomics.store(this.#box.words, FILLED, -1);
    Atomics.notify(this.#box.words, FILLED);
    this.#worker.terminate();
    if (this.#resident) warmResidents.add(this.#resident);
    if (this.compiled && this.#program) {
      warm.delete(this.#program);
      warm.set(this.#program, this.compiled);
      if (warm.size > mostWarm) warm.delete(warm.keys().next().value ?? "");
    }
    this.#pump();
  }

  // Fills the mailbox if it is empty, and has those look again who wait.
  #pump() {
    const { words, bytes } = this.#box;
    if (Atomics.load(words, FILLED) === 0 && this.#queued > 0) {
      let filled = 0;
      while (this.#requests.length > 0 && filled < bytes.length) {
        const first = this.#requests[0], part = first.subarray(0, bytes.length - filled);
        bytes.set(part, filled);
        filled += part.length;
        if (part.length < first.length) this.#requests[0] = first.subarray(part.length);
        else this.#requests.shift();
      }
      this.#queued -= filled;
      Atomics.store(words, FILLED, filled);
      Atomics.notify(words, FILLED);
    }
    for (const wake of this.#waiting.splice(0)) wake();
  }

  /** @param {() => boolean} holds */
  async #until(holds) {
    while (!holds() && !this.#ended) await new Promise((wake) => this.#waiting.push(() => wake(undefined)));
  }
}
