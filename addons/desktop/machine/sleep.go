package machine

import (
	"context"
	"errors"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
)

// Sleeper is what must pause before the machine sleeps.
type Sleeper interface {
	// Sleep returns when everything has paused, or ctx ends.
	Sleep(ctx context.Context)
	// Wake resumes it.
	Wake()
}

const (
	awakeReason = "Sheaf is computing, and keep_awake is on." // systems show it in their list of what prevents sleep
	awakeRetry  = time.Minute

	// awakeGap is the longest break in computing during which the machine stays awake. A machine whose idle timer has
	// expired would otherwise fall asleep between two tasks, or while it cools down.
	awakeGap = 2 * time.Minute
)

// KeepAwake prevents idle sleep while the owner allows that, tasks are computing and the machine is on mains power.
// The screen may still turn off and lock. It calls warn once for each run of failures, and returns when ctx ends.
func KeepAwake(ctx context.Context, state func() (allowed, computing bool), warn func(error)) {
	system := thisSystem()
	defer system.close()
	k := awakeKeeper{power: system.power, prevent: preventSleep, warn: warn}
	defer k.allowSleep()
	for pace.Sleep(ctx, lookEvery) {
		allowed, computing := state()
		k.update(time.Now(), allowed, computing)
	}
}

// awakeKeeper decides when to hold the system's request to stay awake.
type awakeKeeper struct {
	power   func(now time.Time) (battery bool, charge int, known bool)
	prevent func() (release func(), err error)
	warn    func(error)

	release    func() // nil while the machine may sleep
	updatedAt  time.Time
	computedAt time.Time
	failedAt   time.Time // zero after a success
}

func (k *awakeKeeper) update(now time.Time, allowed, computing bool) {
	if now.Sub(k.updatedAt) > 2*lookEvery {
		k.allowSleep() // and ask again: Windows cancels the request when the owner puts the machine to sleep
	}
	k.updatedAt = now
	if computing {
		k.computedAt = now
	}
	if !allowed || now.Sub(k.computedAt) >= awakeGap {
		k.allowSleep()
		return
	}
	battery, _, known := k.power(now)
	switch {
	case !known:
		k.allowSleep()
		k.fail(now, errors.New("cannot tell whether the machine is on battery"))
	case battery:
		k.allowSleep()
	case k.release == nil && now.Sub(k.failedAt) >= awakeRetry:
		release, err := k.prevent()
		if err != nil {
			k.fail(now, err)
			return
		}
		k.release, k.failedAt = release, time.Time{}
	}
}

func (k *awakeKeeper) fail(now time.Time, err error) {
	if k.failedAt.IsZero() {
		k.warn(err)
	}
	k.failedAt = now
}

func (k *awakeKeeper) allowSleep() {
	if k.release != nil {
		k.release()
		k.release = nil
	}
}
