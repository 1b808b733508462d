// Starts Sheaf's client in a worker.
import "./wasm_exec.js";

/**
 * Lays the client out. `run` starts it, and resolves to its exit code.
 * @param {WebAssembly.Module} module
 * @param {WebAssembly.Imports} imports what a child has; the agent calls none of it
 * @param {() => void} onExit is called at once, from inside of Go
 */
export async function layOut(module, imports = {}, onExit = () => {}) {
  const go = new globalThis.Go();
  const all = { ...go.importObject };
  for (const { module: from, name } of WebAssembly.Module.imports(module)) {
    (all[from] ??= {})[name] ??= imports[from]?.[name] ?? (() => { throw new Error(`${name} is for children`); });
  }
  const instance = await WebAssembly.instantiate(module, all);
  globalThis.goMemory = instance.exports.mem;
  /** @type {(...args: string[]) => Promise<number>} */
  const run = (...args) => new Promise((exited, crashed) => {
    Object.assign(go, { argv: ["sheaf", ...args], exit: (/** @type {number} */ code) => [exited(code), onExit()] });
    go.run(instance).catch(crashed);
  });
  return { exports: instance.exports, run };
}

const views = new WeakMap();

/**
 * The bytes of a memory, as long as it is now.
 * @param {WebAssembly.Memory} memory
 * @returns {Uint8Array}
 */
export function bytesOf(memory) {
  let view = views.get(memory);
  if (!view?.length) views.set(memory, view = new Uint8Array(memory.buffer)); // growing empties the old one
  return view;
}
