// Shows the totals of the volunteer and their team, and the form for choosing a name and a team.
import { count, find, plural, show } from "./dom.js";

const details = find("tab-appear", HTMLDetailsElement), save = find("tab-appear-save", HTMLButtonElement);
const name = find("tab-name", HTMLInputElement), team = find("tab-team", HTMLInputElement);

/** The name and team that the cluster reported last. The fields are overwritten only when these change. */
let known = { name: "", team: "" };

/** Whether the current agent has sent totals, which shows that the cluster knows it. */
let enrolled = false;
/** @type {(() => void) | undefined} Sends a form that was submitted before then. */
let postponed;

/** @param {() => import("./supervisor.js").Supervisor | undefined} current returns the agent while the tab computes */
export function onAppear(current) {
  details.addEventListener("submit", (event) => {
    event.preventDefault();
    const agent = current(), appear = { name: name.value, team: team.value };
    save.disabled = agent !== undefined;
    if (enrolled) agent?.send({ appear });
    else if (agent) postponed = () => agent.send({ appear });
    show("saved", save.disabled ? "Saving…" : "Start computing first, then save again.");
  });
}

/** Releases the form if it is waiting for an agent that has ended. */
export function interrupted() {
  [enrolled, postponed] = [false, undefined];
  if (save.disabled) answer("Saving was interrupted. Please try again.");
}

/** @param {string} text */
function answer(text) {
  save.disabled = false;
  show("saved", text);
}

/** @param {Record<string, any>} totals */
function showTotals(totals) {
  show("total", count(totals.credit + totals.pending));
  for (const figure of ["credit", "pending", "valid"]) show(figure, count(totals[figure]));
  show("whose", totals.name ? `Credit for ${totals.name}` : "Your credit");
  find("tab-team-totals", HTMLElement).hidden = !totals.team;
  if (totals.team) {
    find("tab-team-page", HTMLAnchorElement).href = totals.team.page;
    show("team", totals.team.name);
    show("team-credit", count(totals.team.credit));
    show("team-size", `${plural(totals.team.members, "member")}, ${plural(totals.team.valid, "confirmed result")}`);
    show("team-pending", totals.pending > 0 ? `You have ${count(totals.pending)} more on the way.` : "");
  }
  const now = { name: totals.name ?? "", team: totals.team?.name ?? "" };
  if (now.name === known.name && now.team === known.team) return;
  known = now;
  [name.value, team.value] = [now.name, now.team];
  show("appear", now.name ? "Change your name or team" : "Choose a name and join a team");
  details.open = !now.name;
}

/** @param {Record<string, any>} message from addons/site/sheaf-tab */
export function hear({ status, totals, appeared, restarted }) {
  if (status) {
    details.hidden = !status.canAppear;
    find("tab-invited", HTMLElement).hidden = status.canAppear;
  }
  if (totals) {
    showTotals(totals);
    postponed?.();
    [enrolled, postponed] = [true, undefined];
  }
  if (appeared) answer(appeared.error ? `Not saved: ${appeared.error}` : "Saved.");
  if (restarted) interrupted();
}
