// Package sybil plays what somebody can do with accounts that cost nothing, and measures how long honest people wait
// with him and without.
//
// State, dispatcher, the leader's rounds and the HTTP handlers are the real ones, in one process and without a port.
// Cases about tasks run in virtual time, and give the same figures in every run. In those about files the disk is one
// that sleeps, so that a busy processor matters little; their goroutines end before they return.
package sybil

import (
	"context"
	"fmt"
	"time"
)

// Outcome is how one case went.
type Outcome struct {
	Case     string        `json:"case"`
	Waits    string        `json:"waits_for"` // what honest people wait for
	Quiet    time.Duration `json:"quiet_ns"`
	Attacked time.Duration `json:"attacked_ns"`
	Failed   string        `json:"failed,omitempty"` // why they did not get it under attack
}

// Ratio is how many times as long honest people wait under attack.
func (o Outcome) Ratio() float64 { return float64(o.Attacked) / float64(max(o.Quiet, 1)) }

// Harmless reports whether they got what they waited for, in at most twice the time.
func (o Outcome) Harmless() bool { return o.Failed == "" && o.Ratio() <= 2 }

// Case is one abuse.
type Case struct {
	Name, Waits string
	// play is how long honest people wait. An error under attack is the attack's success.
	play func(ctx context.Context, attacked bool) (time.Duration, error)
}

// Play plays the case in quiet and under attack.
func (c Case) Play(ctx context.Context) (o Outcome, err error) {
	o = Outcome{Case: c.Name, Waits: c.Waits}
	if o.Quiet, err = c.play(ctx, false); err != nil {
		return o, fmt.Errorf("%s, without attackers: %w", c.Name, err)
	}
	if o.Attacked, err = c.play(ctx, true); err != nil {
		o.Failed = err.Error()
	}
	return o, ctx.Err()
}

// Cases are all of them.
func Cases() []Case {
	const job = "a job of 100 tasks"
	return []Case{
		{"10 take and drop all they get", job, siege{attackers: 10, attack: drops, proven: true}.play},
		{"10 drop, and the volunteers are new, too", job, siege{attackers: 10, attack: drops}.play},
		{"10 say that all their tasks failed", job, siege{attackers: 10, attack: fails}.play},
		{"2 claim 4,000 cores and hold all tasks", job, siege{attackers: 2, attack: hoards}.play},
		{"2 hold all, in a cluster that is busy", job, siege{attackers: 2, attack: hoards, rival: true}.play},
		{"10 submit files that must be read", "a newcomer's submission", submissions},
		{"10 upload without end", "a newcomer's upload", uploadTime},
		{"10 return wrong results of maximal work", job, siege{attackers: 10, attack: lies, rival: true}.play},
	}
}
