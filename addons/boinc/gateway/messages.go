package gateway

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// What volunteers read in BOINC's event log, and among its notices.

// turnedAway is a refusal that a quick retry cannot fix.
type turnedAway string

func (t turnedAway) Error() string { return string(t) }

const (
	errOldClient    turnedAway = "This project needs BOINC 7.0 or later. Please install the current version."
	errAccountKey   turnedAway = "Invalid or missing account key. To fix this, remove this project and add it again."
	errWeakKey      turnedAway = "This weak account key is not valid, probably because the account's password has changed. Ask the account's owner for the new key."
	errTooManyHosts turnedAway = "Too many computers have attached with weak account keys recently. BOINC will try again later."
	errSwitchedOff  turnedAway = "This project does not use BOINC at present. Its web page says how else you can help."
)

const (
	otherCodeKey      = "This project signs its application with a key that this computer does not know. If the project has announced a new key, remove the project and add it again."
	oldApplication    = "This project has withdrawn the current version of its application. You will get tasks again when a new version is published; you need not do anything."
	anonymousPlatform = "This project does not support anonymous platforms. To get its own programs, remove app_info.xml and restart BOINC."
	noTrickles        = "This project does not support trickle messages, and has discarded them."
	littleDisk        = "Tasks need 512 MB of disk space. Free some, or let BOINC use more in its computing preferences."
)

func noApplication(p formats.Platform) string {
	return fmt.Sprintf("This project has no application for computers of type %s.", shown([]byte(p), 64))
}

func askForTrust(project, accountPage string) string {
	return fmt.Sprintf("%s has programs that run without a sandbox, as in any other BOINC project. To get their tasks, the account's owner must agree at %s", project, accountPage)
}

// Priorities of messages.
const (
	inLog     = "low"
	asANotice = "notice"
)

// How long a client waits before its next request.
const (
	leastDelay = 5 * time.Second
	downDelay  = 10 * time.Second // to twice that: a new leader is there within seconds
	longDelay  = time.Hour
)

// refuse is the reply to a request that was not carried out. The client keeps its jobs and results.
func (s *Server) refuse(err error) *writer {
	x := beginReply()
	var away turnedAway
	switch e := protocol.AsError(err); {
	case errors.As(err, &away):
		x.message(asANotice, string(away))
		x.delay(longDelay)
	case e.Code == protocol.CodeNotAllowed:
		x.message(asANotice, "This project will not send tasks to this computer: "+e.Text)
		x.delay(longDelay)
	case e.Code == protocol.CodeTooLarge:
		x.message(asANotice, "The request is too large: "+e.Text+". If many tasks are waiting to be reported, set max_tasks_reported to 50 in cc_config.xml.")
		x.delay(longDelay)
	case e.Code == protocol.CodeMalformed:
		x.message(inLog, "Error in request message: "+e.Text)
		x.delay(time.Minute)
	default:
		s.Logger.Debug("asked a BOINC client to retry later", "error", err)
		x.message(inLog, "The project's servers are temporarily unavailable. BOINC will keep your results and try again.")
		x.delay(max(downDelay+rand.N(downDelay), time.Duration(e.RetryMillis)*time.Millisecond))
		x.integer("next_rpc_delay", int64(2*downDelay/time.Second)) // whatever it has backed off to
	}
	x.close("scheduler_reply")
	return x
}

// noWork says why there are no tasks. Sheaf's own sentences speak of its own client.
func noWork(r task.Reason, accountPage string) (text, priority string) {
	switch r {
	case task.ReasonNone, task.ReasonNoJobs:
		return "Project has no tasks available.", inLog
	case task.ReasonNotAllowed:
		return "Tasks are available, but only for research projects that you have not allowed. The account's owner can allow them at " + accountPage, inLog
	case task.ReasonAllGiven:
		return "The remaining tasks must be checked by other volunteers: this account's computers have done them already.", inLog
	case task.ReasonInFlight:
		return "All tasks are in progress. There may be more soon.", inLog
	case task.ReasonHostFull:
		return "This computer has reached a limit on tasks in progress.", inLog
	case task.ReasonMemory:
		return "The available tasks need more memory than BOINC's limit for when this computer is in use. You can raise that limit in the computing preferences.", inLog
	case task.ReasonNative, task.ReasonPlatform, task.ReasonClass:
		return "The available tasks need programs that this project does not provide for this computer.", inLog
	case task.ReasonImage:
		return "The available tasks need more disk space. You can raise BOINC's limit in the computing preferences.", inLog
	case task.ReasonRegion:
		return "The available tasks are only for computers in certain countries, and BOINC does not say where this one is.", inLog
	case task.ReasonOutdated:
		return "The available tasks need a newer application than the one this project currently provides for BOINC.", inLog
	case task.ReasonLarge:
		return "The available tasks need 2 GB of memory and 4 GB of disk space. You can raise BOINC's limits in the computing preferences.", inLog
	case task.ReasonBarred, task.ReasonBanned:
		return r.Sentence(), asANotice
	}
	return r.Sentence(), inLog
}

// wrongResult tells a machine's owner of a result that others did not confirm.
func wrongResult(f *protocol.Found) string {
	return fmt.Sprintf("This computer returned an invalid result for %s: other computers got a different result. Faulty memory and overclocking are the usual causes.", f.Project)
}

func (x *writer) message(priority, text string) {
	x.raw(`<message priority="` + priority + `">`)
	x.escaped(text)
	x.close("message")
}

func (x *writer) delay(d time.Duration) { x.decimal("request_delay", d.Seconds()) }
