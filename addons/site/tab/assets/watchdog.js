// Notices a worker that has gone silent.

/**
 * Calls `alive` once a second, and `silent` after so many misses in a row. It counts checks and never reads a clock, so
 * time that passes while the device sleeps, or while the browser throttles timers, is not held against the worker.
 * @param {() => number} patience the number of misses
 * @param {() => boolean} alive reports whether there was a sign of life since its last call
 * @param {() => void} silent
 * @returns {() => void} ends the watch
 */
export function watch(patience, alive, silent) {
  let misses = 0, timer = setTimeout(check, 1000);
  function check() {
    misses = alive() ? 0 : misses + 1;
    if (misses >= patience()) silent();
    else timer = setTimeout(check, 1000);
  }
  return () => clearTimeout(timer);
}
