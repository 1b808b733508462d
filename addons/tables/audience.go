package tables

import (
	"cmp"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// audienceFlags say who may read a job. They override its job file.
type audienceFlags struct {
	Public      bool          `help:"Let everyone read the job's program, inputs and results. By default, only you can, and the accounts that you share it with."`
	PublicAfter time.Duration `help:"Make the job public this long after it is submitted, such as 1y." placeholder:"TIME" rare:""`
	Private     bool          `help:"Keep the job private even if its job file says public: yes." rare:""`
	Volunteer   []string      `help:"Let only this account's machines compute the job. Give its key, or trusted-sites. Can be repeated." placeholder:"KEY" rare:""`
}

func (f *audienceFlags) setAudience(file *publisher.JobFile) error {
	private := f.Private || f.PublicAfter != 0 || len(f.Volunteer) > 0
	switch {
	case f.Public && (private || file.Private.Restricted()):
		return terminal.Usagef("a public job cannot be private, become public later, or name its volunteers; remove --public or those settings")
	case f.Public:
		file.Public, file.Private = true, nil
	case private:
		file.Public, file.Private = false, cmp.Or(file.Private, &task.Privacy{})
	}
	if len(f.Volunteer) > 0 {
		named, err := publisher.NewPrivacy(f.Volunteer)
		if err != nil {
			return terminal.Usagef("--volunteer: %w", err)
		}
		named.PublicAfter = file.Private.PublicAfter
		file.Private = named
	}
	if f.PublicAfter != 0 {
		file.PublishAfter(task.Millis(f.PublicAfter.Milliseconds()))
	}
	return nil
}
