// A worker that runs one program, for worker_js.go in internal/sandbox. It is served with a policy that allows no
// connection, and the program is given nothing of it: only the calls that package wasi serves from memory.
import { engine } from "./engine.js";
import { BUSY, FILLED, HELD, KILLED, PULSE, STATE, mailbox } from "./mailbox.js";
import { bytesOf, layOut } from "./runtime.js";

/** How long a program runs the first time, in milliseconds, so that the engine optimizes it: longer for a larger one. */
const rehearsal = (/** @type {number} */ size) => Math.min(60 + size / 4000, 2000);

/** How often a waiting worker shows that it is alive, in milliseconds. */
const pulseEvery = 2000;

// If the page started this worker, the first message brings a port that leads to the agent. See workers.js.
globalThis.onmessage = ({ data, ports }) => {
  const [port] = ports;
  if (port) port.onmessage = (event) => run(port, event.data);
  else run(globalThis, data);
};

/**
 * @param {Pick<MessagePort, "postMessage">} agent
 * @param {{client: WebAssembly.Module, shared: SharedArrayBuffer, rehearse: boolean, resident?: import("./engine.js").Compiled}} data
 */
async function run(agent, data) {
  const { words, bytes } = mailbox(data.shared);
  const own = () => bytesOf(globalThis.goMemory);
  let began = performance.now(), taken = 0, rehearsedAt = Infinity, said = "";

  const busy = () => {
    const milliseconds = performance.now() - began;
    Atomics.store(words, BUSY, milliseconds);
    Atomics.store(words, PULSE, 1);
    return milliseconds;
  };
  /** @type {(place: number, value: number) => void} */
  const waitWhile = (place, value) => {
    const from = performance.now();
    while (Atomics.load(words, place) === value) {
      Atomics.store(words, PULSE, 1);
      Atomics.wait(words, place, value, pulseEvery);
    }
    began += performance.now() - from;
    if (Atomics.load(words, STATE) === KILLED) throw new Error("it was killed");
  };
  const worker = {
    busy,
    turn() {
      waitWhile(STATE, HELD);
      return busy() > rehearsedAt;
    },
    /** @type {(to: number, most: number) => number} */
    read(to, most) {
      waitWhile(FILLED, 0);
      const filled = Atomics.load(words, FILLED), n = Math.min(most >>> 0, filled - taken);
      own().set(bytes.subarray(taken, taken += n), to >>> 0);
      if (taken === filled) {
        Atomics.compareExchange(words, FILLED, filled, taken = 0);
        agent.postMessage({});
      }
      return n;
    },
    /** @type {(from: number, n: number) => void} */
    write(from, n) {
      busy();
      const reply = own().slice(from >>> 0, (from >>> 0) + n);
      agent.postMessage({ reply }, { transfer: [reply.buffer] });
    },
  };
  const { imports, serveWith } = engine(data.resident, (compiled) => {
    if (!data.resident) agent.postMessage({ compiled });
    if (data.rehearse) rehearsedAt = busy() + rehearsal(compiled.size);
  });

  try {
    // Go may give up inside of a call of the program's, which must not run on then.
    const go = await layOut(data.client, { worker, engine: imports }, () => { throw new Error("it has exited"); });
    globalThis.fs.writeSync = (/** @type {number} */ _, /** @type {Uint8Array} */ text) => {
      said = (said + new TextDecoder().decode(text)).slice(0, 4096);
      return text.length;
    };
    serveWith(go.exports);
    await go.run("sandbox-child");
    agent.postMessage({ ended: { said } });
  } catch (error) { // Firefox has a name of its own for the end of its stack
    agent.postMessage({ ended: { said: `${error}\n${said}`, overflowed: error instanceof RangeError || error?.name === "InternalError" } });
  }
}
