// The worker in which Sheaf's client decides and talks to coordinators (addons/site/sheaf-tab). Browsers slow down the timers
// of a hidden page, but not those of its workers.
import { Child } from "./children.js";
import { mount, responding, track } from "./files.js";
import { layOut } from "./runtime.js";

const get = (/** @type {string} */ name) => fetch(new URL(name, import.meta.url));

/** How many pings are answered before the client is running. Its download may take minutes on a slow connection. */
let loadingPings = 300;

/** @param {string} failed */
function end(failed) {
  postMessage({ failed });
  postMessage({ ended: true });
}

// Answers the page's watchdog. A client whose storage hangs is as stuck as one whose thread does.
async function pong() {
  await responding();
  if (globalThis.obey || loadingPings-- > 0) postMessage({ pong: true });
}

// The first order starts the client. Later ones change its rules or its public name, or stop it.
globalThis.onmessage = async ({ data: order }) => {
  globalThis.onmessage = ({ data }) => data.ping ? pong() : globalThis.obey(data);
  try {
    const [client, { quota }] = await Promise.all([
      WebAssembly.compileStreaming(get("sheaf.wasm")), track(navigator.storage?.estimate?.() ?? Promise.resolve({ quota: undefined })), mount(),
      ...["task.js", "engine.js"].map(async (name) => (await get(name)).text()), // into the cache, while the coordinator is there
    ]);
    const onlost = () => end("the coordinator that served this page is unreachable or was upgraded; reload the page");
    /** @type {(program: string, rehearsed: boolean, resident?: import("./engine.js").Compiled) => Child} */
    const startChild = (program, rehearsed, resident) => Object.assign(new Child(client, program, rehearsed, resident), { onlost });
    Object.assign(globalThis, { order, startChild, quota: quota ?? Infinity });
    const code = await (await layOut(client)).run();
    postMessage({ ended: true, fault: code === 0 ? undefined : `the client exited with status ${code}` });
  } catch (error) {
    end(error.message);
  }
};
