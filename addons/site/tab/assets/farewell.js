// Tells the cluster that the tab has stopped computing. The agent signs the request in advance (client/leave.go),
// because a closing tab has no time for that.

let coordinators = [location.origin];
/** @type {Uint8Array<ArrayBuffer> | undefined} */
let body;
/** @type {(() => Promise<Response>)[]} One for each coordinator, since any of them may be down. The cluster applies the request once. */
let senders = [];

// When a site's last tab closes, Firefox aborts whichever script is running, even a handler of pagehide. A bound fetch
// runs no script, so each sender is a listener of its own. sendBeacon would not use CORS, and this cross-origin isolated
// page would report its replies as blocked resources.
function prepare() {
  for (const sender of senders) removeEventListener("pagehide", sender);
  senders = body ? coordinators.map((origin) => fetch.bind(window, `${origin}/v1/requests`, { method: "POST", body, keepalive: true, credentials: "omit" })) : [];
  for (const sender of senders) addEventListener("pagehide", sender);
}

/** @param {Record<string, any>} message from addons/site/sheaf-tab */
export function hear({ farewell, status }) {
  const members = status?.members.map((/** @type {string} */ url) => new URL(url).origin);
  if (members?.includes(location.origin)) coordinators = members; // they refuse pages from any other address
  if (farewell) body = farewell;
  if (farewell || status) prepare();
}

export function send() {
  for (const sender of senders) sender().then((reply) => reply.arrayBuffer()).catch(() => {}); // the cluster also notices a tab's silence
  body = undefined;
  prepare();
}
