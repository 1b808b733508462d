// Swaps the numbers of a page for newer ones, as the coordinator sends them. Without it the
// page stands as it was made.
/** @type {NodeListOf<HTMLElement | SVGElement>} */
const places = document.querySelectorAll("[data-live]");
const runs = /** @type {HTMLElement | null} */ (document.querySelector("[data-runs]"))?.dataset.runs;
/** @type {HTMLElement | null} */
const sign = document.querySelector(".live");
const group = (n) => String(n).replace(/\B(?=(\d{3})+$)/g, "\u202f");
const growing = document.querySelectorAll("[data-grows]");
const steadily = document.querySelector("[data-grows=steadily]"); // an owner's results, of which the feed says nothing
let source, seen = false, drawn, heard = 0;

// The coordinator draws plots and tables, so they are fetched again at each step. What somebody works in stays.
async function grow(step) {
  if (!growing.length || step === drawn) return;
  drawn = step;
  const answer = await fetch(location.href).catch(() => undefined);
  if (!answer?.ok) return;
  const page = new DOMParser().parseFromString(await answer.text(), "text/html");
  if (steadily && !page.querySelector("[data-grows]")) location.reload(); // the whole sweep has ended
  for (const part of growing) {
    const newer = page.getElementById(part.id);
    if (newer && !part.querySelector(":focus, details[open]")) part.replaceChildren(...newer.childNodes);
  }
}

const find = (now, path) => path.split(".").reduce((part, key) => part?.[key], now);

// Colours a job's squares by the rule of fieldOf in charts.go, and adds the numbers of their table to the level.
function colour(now) {
  /** @type {SVGElement | null} */
  const field = document.querySelector(".squares");
  const level = field && find(now, field.dataset.level);
  if (!level) return;
  const each = Number(field.dataset.each), begun = Math.max(level.begun, level.released);
  Object.assign(level, { out: begun - level.released, waiting: level.tasks - begun });
  for (const [i, square] of [...field.children].entries()) {
    const final = Math.min((i + 1) * each, level.tasks) <= level.released;
    square.setAttribute("class", final ? "final" : i * each < begun ? "out" : "waits");
  }
}

function show(now) {
  now.running = Object.fromEntries(now.running.map((job) => [job.job, job]));
  colour(now);
  for (const place of places) {
    const value = find(now, place.dataset.live);
    if (value === undefined) continue;
    if (place instanceof SVGElement) place.setAttribute("width", `${100 * value / Math.max(1, Number(place.ownerSVGElement.dataset.whole))}%`);
    else if (place.textContent !== group(value)) place.textContent = group(value);
  }
  if (runs && seen && !now.running[runs]) location.reload(); // it has ended: there is more to show
  seen = runs in now.running;
  if (steadily) grow(Math.floor(Date.now() / 10_000));
  else if (seen) grow(now.running[runs].levels[0].released);
}

// A page that nobody looks at does not listen: browsers have few connections to spare.
function listen() {
  source?.close();
  if (sign) sign.hidden = true;
  if (document.hidden || !places.length) return;
  source = new EventSource("/v1/live");
  source.onmessage = (event) => {
    const now = JSON.parse(event.data);
    heard = Date.now();
    if (sign) sign.hidden = !now.leader;
    show(now);
  };
  source.onerror = () => {
    const refused = source.readyState === EventSource.CLOSED; // too many listen
    if (sign && (refused || Date.now() - heard > 3_000)) sign.hidden = true; // a cluster for members ends every stream soon
    if (refused) setTimeout(listen, 60_000);
  };
}
/** @type {HTMLElement | null} */
const again = document.querySelector(".again"); // there is nothing to show yet
if (again) {
  again.hidden = false;
  setTimeout(() => location.reload(), 5_000);
}
document.addEventListener("visibilitychange", listen);
listen();
