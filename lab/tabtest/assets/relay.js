// Joins each relay of a test to a child, as a tab's agent would have it.
import { Child } from "tab/children.js";

const client = await WebAssembly.compileStreaming(fetch(import.meta.resolve("tab/sheaf.wasm")));

/** A frame of failure with the number of sandbox.ErrUnfit. A tab's agent learns that from the child's end instead. */
const unfit = Uint8Array.of("F".charCodeAt(0), 0, 0, 0, 1, 12);

function awaitRelay() {
  const socket = new WebSocket(`ws://${location.host}/relay`);
  socket.binaryType = "arraybuffer";
  socket.onmessage = async (first) => {
    awaitRelay();
    const child = new Child(client, "", true);
    const pass = (/** @type {MessageEvent} */ { data }) => child.write(new Uint8Array(data)).catch(() => {});
    Object.assign(socket, { onmessage: pass, onclose: () => child.kill() });
    pass(first);
    for (let reply; !(reply = await child.read()).done;) socket.send(reply.value);
    if (child.overflowed) socket.send(unfit);
    socket.close();
  };
}
awaitRelay();
