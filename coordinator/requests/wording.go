package requests

import (
	"strings"

	"github.com/sheafgrid/sheaf/protocol"
)

// clearer maps phrases in the state machine's refusals to what clients are shown. The originals cannot be edited:
// cluster versions 1 to 3 store their text, so it is part of the digest that all releases must agree on (R3).
var clearer = strings.NewReplacer(
	"no account and no machine has the key", "no account or machine has the key",
	"want 1 to 40 of a-z, 0-9 and single dashes inside, and not all", `expected 1 to 40 lower-case letters, digits and single inner dashes ("all" is reserved)`,
	"a reason, of at most", "a reason of at most",
	"is an operator's; an admin has to remove", "belongs to an operator; an admin must remove",
	"cancels them for good; add --cancel-jobs to go on", "cancels them permanently; add --cancel-jobs to proceed",
	"which is forgotten; submit that one again first", "which has been deleted; resubmit the deleted job first",
	"; forget that one", "; forget the whole chain instead",
	", and is forgotten with that one", ", and will be deleted together with it",
	"jobs, at most", "jobs were given, but at most",
	"publishers, at most", "publishers were given, but at most",
	"have the jobs of others forgotten", "delete other accounts' jobs",
	"have jobs forgotten at a shorter notice than the policy's", "delete jobs with less notice than the policy requires",
	"joins with an empty folder", "must join with an empty directory",
	"which is all that can be", "which is the limit",
	"use the data folder of one that is", "use a full member's data directory",
	"is no operator's; sheaf operator keys lists them", "is not an operator key; list the keys with sheaf operator keys",
	"is an operator's already", "is already an operator key",
	"is a machine's; an operator needs an account's key", "belongs to a machine, but an operator needs an account key",
	"lift that first", "lift the ban first",
	"begin one with --only KEY, or keep one account out", "create a list with --only KEY, or exclude an account",
	"and it takes the role", "but you need the role",
	"sheaf operator keys lists whom to ask", "to see who has that role, run sheaf operator keys",
	"enrolled already, and a referee is one from the beginning, and for one project", "already enrolled, and its referee status cannot be changed afterwards",
	"use a new data folder for this one", "use a new data directory",
	"its own, this one is an account's", "its own, but this key belongs to an account",
	"is not known here; it is once it has", "is not known here; an account is created when it first has",
	"is a host's; a project belongs to an account, which has a key of its own", "belongs to a host, but creating a project needs an account key",
	"and this is a change of version", "but your change is based on version",
	"look at it, and change that one", "apply your change to the latest version",
	"a project is a guest's as long as nobody vouches for its account; admit it", "the guest class is assigned automatically; admit the project",
	"itself, so it can vouch for nobody", "yet, so it cannot vouch for others",
	"days in which it is to be done; at most 366 can be agreed on", "days to finish, but the limit is 366",
	"cleaner power, its slack, and is to be done within", "cleaner power (its slack), but its time limit in minutes is",
	"checks results of another one, and ends by itself", "verifies another job's results, and ends automatically",
)

// Reworded returns a copy of a refusal in the wording for clients.
func Reworded(e protocol.Error) *protocol.Error {
	if !strings.HasPrefix(e.Text, "an operator has banned") { // this refusal quotes the operator's own words
		e.Text = clearer.Replace(e.Text)
	}
	return &e
}
