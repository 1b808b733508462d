// The browser's WebAssembly as an engine, for engine_js.go in internal/sandbox. Addresses come as signed numbers.
import { bytesOf } from "./runtime.js";

/** Is thrown through a program that a call of the system has ended. */
const stopped = new Error("the program has ended");

/** @typedef {{module: WebAssembly.Module, size: number}} Compiled a program, and how many bytes it was made from */

/**
 * @param {Compiled | undefined} resident the program, if another worker has compiled it
 * @param {(compiled: Compiled) => void} onCompiled
 */
export function engine(resident, onCompiled) {
  /** @type {Record<string, any>} */
  let go;
  /** @type {Record<string, any>} */
  let program;
  /** @type {WebAssembly.Module} */
  let module;
  /** @type {WebAssembly.Global} */
  let count;
  /** @type {WebAssembly.Imports} */
  const system = {};
  /** @type {DataView} */
  let view;
  let said = "", viewed;

  const decoder = new TextDecoder();
  /** @type {(at: number, n: number) => Uint8Array} */
  const own = (at, n) => bytesOf(go.mem).subarray(at >>> 0, (at >>> 0) + (n >>> 0));
  /** @type {(at: number, n: number) => string} */
  const text = (at, n) => decoder.decode(own(at, n));
  const numbers = () => {
    if (viewed !== bytesOf(go.mem)) view = new DataView((viewed = bytesOf(go.mem)).buffer);
    return view;
  };
  /** @param {() => void} step */
  const succeeds = (step) => {
    try {
      step();
      return true;
    } catch (error) {
      said = `${error}\n`;
      return false;
    }
  };

  /** @type {Record<string, (to: DataView, at: number, value: any) => void>} */
  const store = {
    i32(to, at, value) {
      to.setInt32(at, value, true);
      to.setInt32(at + 4, 0, true);
    },
    i64: (to, at, value) => to.setBigInt64(at, value, true),
    f64: (to, at, value) => to.setFloat64(at, value, true),
  };

  /** @type {Record<string, (...args: any[]) => unknown>} */
  const imports = {
    // Makes a function of the system importable. The count and the arguments travel in Go's memory, at words.
    offer(index, from, fromSize, name, nameSize, params, paramsSize, words) {
      const stores = (text(params, paramsSize).match(/\w+/g) ?? []).map((type) => store[type]);
      words >>>= 0;
      (system[text(from, fromSize)] ??= {})[text(name, nameSize)] = (/** @type {unknown[]} */ ...args) => {
        const to = numbers();
        to.setBigInt64(words, count.value, true);
        for (let i = 0; i < stores.length; i++) stores[i](to, words + 8 + 8 * i, args[i]);
        const number = go.system(index);
        count.value = numbers().getBigInt64(words, true);
        if (number < 0) throw stopped;
        return number;
      };
    },
    compile: (at, n) => succeeds(() => onCompiled({ module: module = new WebAssembly.Module(/** @type {BufferSource} */ (own(at, n))), size: n })),
    adopt() {
      if (!resident) return false;
      module = resident.module;
      onCompiled(resident);
      return true;
    },
    layOut: (counter, counterSize, hooks, hooksSize) => succeeds(() => {
      program = new WebAssembly.Instance(module, system).exports;
      count = program[text(counter, counterSize)];
      [go.tick, go.grow].forEach((hook, place) => program[text(hooks, hooksSize)].set(place, hook));
    }),
    call(name, nameSize, result) {
      try {
        const value = program[text(name, nameSize)]();
        numbers().setInt32(result >>> 0, value ?? 0, true);
        return true;
      } catch (error) {
        // Anything else, such as the end of the stack, may have cut Go off in the middle of a call. It must not go on.
        if (error !== stopped && !(error instanceof WebAssembly.RuntimeError)) throw error;
        said = `${error}\n`;
        return false;
      }
    },
    error: (to, most) => new TextEncoder().encodeInto(said, own(to, most)).written,

    pages: () => bytesOf(program.memory).length / 65536,
    grow: (pages) => succeeds(() => program.memory.grow(pages >>> 0)),
    copyIn: (to, from, n) => own(to, n).set(bytesOf(program.memory).subarray(from >>> 0, (from >>> 0) + (n >>> 0))),
    copyOut: (to, from, n) => bytesOf(program.memory).set(own(from, n), to >>> 0),

    integer: (name, size) => program[text(name, size)].value,
    number: (name, size) => program[text(name, size)].value,
    setInteger: (name, size, value) => program[text(name, size)].value = value,
    setNumber: (name, size, value) => program[text(name, size)].value = value,
  };
  return { imports, serveWith: (/** @type {WebAssembly.Exports} */ exports) => go = exports };
}
