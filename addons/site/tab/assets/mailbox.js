// The memory that the agent shares with a child. A child that computes takes no messages, but it can read this.

/** Places among its first words. */
export const FILLED = 0, STATE = 1, BUSY = 2; // bytes that wait for the child; see below; milliseconds that it has worked
export const PULSE = 3; // the child sets it while it computes or waits, and the agent clears it

/** What the child is to do. */
export const RUN = 0, HELD = 1, KILLED = 2;

const head = 16, room = 1 << 20;

/** @param {SharedArrayBuffer} shared */
export function mailbox(shared = new SharedArrayBuffer(head + room)) {
  return { shared, words: new Int32Array(shared, 0, head / 4), bytes: new Uint8Array(shared, head) };
}
