package main

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
)

// A year of operation in small. The cluster begins with the last release, under its own certificates. Its volunteers
// keep that release, and nobody ever tells them anything. Each month a scientist submits a job, and something happens
// while it runs. At the end every promise is checked. -v prints the story.
func TestAYearOfOperation(t *testing.T) {
	needsLong(t)
	y := newYear(t, releasedProgram(t))
	for _, happens := range []func(){
		y.january, y.february, y.march, y.april, y.may, y.june, y.july, y.august, y.september, y.october, y.november, y.december,
	} {
		y.month++
		happens()
		y.readTime()
	}
	y.checkPromises()
}

func (y *year) january() {
	y.found("n1")
	y.join("n2", y.freeAddress())
	y.join("n3", y.freeAddress())
	for _, name := range honestVolunteers {
		y.volunteer(name)
	}
	y.volunteer(stolenMachine)
	y.volunteer(lyingVolunteer, "--lie", "50")
	y.untilCluster("all volunteers", func(v protocol.ClusterView) bool { return v.Hosts == len(y.Clients) })
	y.say("The last release founds a cluster of n1, n2 and n3. Five volunteers join; %s lies.", lyingVolunteer)

	first := y.submit(needsAllHonest)
	y.untilAllAreDone()
	y.sheaf("job", "fetch", first.id.String(), "--out", "january", "--account", scientistKey)
	y.ask(&y.firstLog, "log", "verify", "--save", "january.checkpoint")
	y.say("A scientist fetches her first job, and saves a checkpoint of the public log: %d entries.", y.firstLog.Size)
}

func (y *year) february() {
	y.submit(needsTwo)
	for _, p := range y.Coordinators {
		interruptAndWait(p)
		y.Binary = y.current
		y.start(p)
	}
	y.untilCluster("the newest version", func(v protocol.ClusterView) bool { return v.Version == state.Newest })
	y.keep(filepath.Join("n1", "cluster.key"))
	y.say("The coordinators are upgraded one by one. The operator puts cluster.key into a safe.")
}

func (y *year) march() {
	y.submit(needsTwo)
	var made struct{ Key string }
	y.ask(&made, "operator", "keys", "new", moderatorKey)
	y.sheaf("operator", "keys", "add", "--name", "moderator", "--role", "moderator", "--account", filepath.Join("n1", "operator.key"), "--", made.Key)
	y.say("A moderator gets a key.")
}

func (y *year) april() {
	y.submit(needsTwo)
	y.lose(y.Coordinators[0])
	y.join("n4", y.freeAddress(), "--replace", "n1")
	y.say("n1 is lost with its disk, and with the only admin's key. n4 takes its place.")
}

func (y *year) may() {
	y.submit(needsTwo)
	y.sheaf("operator", "keys", "replace", "operator", "--data", "n2", "--account", adminKey)
	y.say("The admin makes a new key on the machine of n2.")
}

func (y *year) june() {
	y.submit(needsTwo, "--watch") // only a referee finds a liar out
	var liar protocol.HostView
	y.until(lyingVolunteer+" to be found out", func() bool {
		liar = y.host(lyingVolunteer, moderatorKey)
		return liar.Wrong > 0
	})
	y.sheaf("operator", "ban", "machine:"+lyingVolunteer, "--for", "365d", "--reason", "returns wrong results", "--account", moderatorKey)
	y.sheaf("operator", "ban", "machine:"+stolenMachine, "--for", "365d", "--reason", "was stolen", "--account", moderatorKey)
	y.beforeBan = len(y.jobs)
	y.say("The moderator sees %d wrong results of %s, and bans it; also %s, which was stolen. Both run on.", liar.Wrong, lyingVolunteer, stolenMachine)
}

func (y *year) july() {
	y.submit(needsTwo)
	y.sheaf("operator", "keys", "remove", "moderator", "--account", adminKey)
	y.say("The moderator leaves, and keeps a copy of the key. The admin takes its role away.")
}

func (y *year) august() {
	y.submit(needsTwo)
	for _, p := range y.Coordinators {
		p.Kill()
	}
	y.start(y.Coordinators...)
	y.say("The power fails: all coordinators are killed at once, and start again.")
}

func (y *year) september() {
	y.submit(needsTwo)
	y.untilAllAreDone()
	first := y.jobs[0]
	y.audit(first) // its attempts go with it
	y.sheaf("job", "forget", first.id.String(), "--yes", "--account", scientistKey)
	first.forgotten = true
	y.say("The scientist has the cluster forget January's job.")
}

func (y *year) october() {
	y.submit(needsTwo).restored = true
	y.sheaf("operator", "backup", "october.backup", "--account", adminKey)
	y.say("The admin makes a backup.")
}

func (y *year) november() {
	var addresses []string
	for len(y.Coordinators) > 0 {
		addresses = append(addresses, listensAt(y.Coordinators[0]))
		y.lose(y.Coordinators[0])
	}
	y.sheaf("operator", "restore", "october.backup", "--data", "r1", "--name", "r1", "--cluster-key", "cluster.key")
	y.start(y.coordinator("r1", addresses[0]))
	y.submit(needsTwo)
	for i, address := range addresses[1:] {
		y.join(fmt.Sprint("r", i+2), address)
	}
	y.say("All coordinators are lost with their disks. The backup is restored: r1, r2 and r3 take the old addresses.")
}

func (y *year) december() {
	y.submit(needsAllHonest)
	y.untilAllAreDone()
	y.say("The last job needs each volunteer that is left. It is done.")
}
