// Package account connects to a cluster and sends requests in the name of a publisher or an operator. It is not an API;
// programs use package cluster.
package account

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"
	"io"
	"log/slog"
	"sync/atomic"

	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// Account is one of a cluster's publishers.
type Account struct {
	Remote *remote.Remote
	Key    ed25519.PrivateKey // nil: it can only read what is public
	Config Config             // set by Connect

	Attends bool // see protocol.Refereeing
	// Submitted, if it is set, is told of each job or chain that the cluster has accepted.
	Submitted func(id task.JobID, spec []byte, strict bool, blobs []publisher.Blob)

	// Watched counts the jobs that the account is waiting for; see Pause.
	Watched atomic.Int32
	running runningJobs

	downloader *remote.Downloader
	session    *remote.Session
	idle       chan *remote.Session // see Borrow
}

// maxIdle bounds the sessions that wait to be borrowed again.
const maxIdle = 4096

// sayFunc receives remarks for the user.
type sayFunc = func(format string, args ...any)

// New returns the account that a key belongs to.
func New(r *remote.Remote, key ed25519.PrivateKey) *Account {
	r.SetReader(key)
	return &Account{Remote: r, Key: key, Config: Config{Logger: slog.New(slog.DiscardHandler)}, downloader: remote.NewDownloader(r), session: r.NewSession(key), idle: make(chan *remote.Session, maxIdle)}
}

// Name is the account's public name.
func (a *Account) Name() string { return identity.Name(protocol.PublicKey(a.Key)) }

// Call sends a numbered request.
func (a *Account) Call(ctx context.Context, purpose protocol.Purpose, payload any) (*protocol.Done, error) {
	return a.session.Call(ctx, purpose, payload)
}

// Borrow returns a session for requests that must not wait for the account's others. Released sessions are used again,
// since the cluster remembers each for a month.
func (a *Account) Borrow() (s *remote.Session, release func()) {
	select {
	case s = <-a.idle:
	default:
		s = a.Remote.NewSession(a.Key)
	}
	return s, func() {
		select {
		case a.idle <- s:
		default:
		}
	}
}

// UploadProgram uploads and publishes a program. Errors refer to it by the name file.
func (a *Account) UploadProgram(ctx context.Context, project, app, file string, p *publisher.Program) (*protocol.Done, error) {
	digest := task.Sum(p.Module)
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(p.Module)), nil }
	if err := a.Remote.Upload(ctx, a.Key, protocol.PathBlobs, digest, int64(len(p.Module)), open); err != nil {
		return nil, fmt.Errorf("uploading %s: %w", file, err)
	}
	return a.publish(ctx, project, app, digest, p.Meter, false)
}

// publish signs and publishes an uploaded program.
func (a *Account) publish(ctx context.Context, project, app string, program task.Digest, meter uint16, private bool) (*protocol.Done, error) {
	return a.session.Call(ctx, protocol.PurposePublish, protocol.Publish{
		Project: project, App: app, Program: program, Meter: meter, Private: private,
		Signature: protocol.SignVersion(a.Key, project, app, program, meter),
	})
}

// Submit uploads what a plan names, publishes its programs and submits it, to be done within some time unless that is
// 0. It tells say what takes long or may surprise. It may be repeated: what is there is left as it is. A plan
// without a project gets the one that is named after the account.
func (a *Account) Submit(ctx context.Context, plan *publisher.Plan, within task.Millis, say sayFunc) (task.JobID, error) {
	return a.withFiles(ctx, plan.Blobs, func(ctx context.Context) (task.JobID, error) {
		if err := a.provideJob(ctx, plan, say); err != nil {
			return task.JobID{}, err
		}
		return a.request(ctx, a.session, plan, within)
	})
}

// SubmitOnce uploads a plan's blobs and submits it, after Provide has been called with the same programs. If a job of
// this name was submitted in the same way within state.SessionKept, the error has protocol.CodeReusedNumber.
func (a *Account) SubmitOnce(ctx context.Context, plan *publisher.Plan, say sayFunc) (task.JobID, error) {
	plan.Protect()
	return a.withFiles(ctx, plan.Blobs, func(ctx context.Context) (task.JobID, error) {
		if err := a.uploadAll(ctx, plan.Blobs, say, &plan.Spec); err != nil {
			return task.JobID{}, err
		}
		return a.request(ctx, a.Remote.NamedSession(a.Key, plan.Spec.Name), plan, 0)
	})
}

// Provide does all that Submit does before it submits the job.
func (a *Account) Provide(ctx context.Context, plan *publisher.Plan, say sayFunc) error {
	_, err := a.withFiles(ctx, nil, func(ctx context.Context) (task.JobID, error) { return task.JobID{}, a.provideJob(ctx, plan, say) })
	return err
}

func (a *Account) provideJob(ctx context.Context, plan *publisher.Plan, say sayFunc) error {
	plan.Project = cmp.Or(plan.Project, a.Name())
	if err := plan.Consent(nil); err != nil {
		return err
	}
	plan.Protect()
	return a.provide(ctx, plan.Project, plan.Blobs, plan.Versions, say, &plan.Spec)
}

func (a *Account) request(ctx context.Context, session *remote.Session, plan *publisher.Plan, within task.Millis) (task.JobID, error) {
	publisher.Salt(&plan.Spec)
	request := protocol.Submit{
		Project: plan.Project, Spec: protocol.EncodeSpec(&plan.Spec), Within: within, Keep: plan.Keep,
		Refereeing: protocol.Refereeing{Attends: a.Attends, Strict: plan.Strict},
	}
	return a.submit(ctx, session, protocol.PurposeSubmit, request, request.Spec, plan.Strict, plan.Blobs)
}

// SubmitChain is Submit for a chain. If the chain is an ordinary job, it is submitted as a job; only then does within apply.
func (a *Account) SubmitChain(ctx context.Context, plan *publisher.ChainPlan, within task.Millis, say sayFunc) (task.JobID, error) {
	plan.Project = cmp.Or(plan.Project, a.Name())
	if err := plan.Consent(nil); err != nil {
		return task.JobID{}, err
	}
	if job := plan.Job(); job != nil {
		return a.Submit(ctx, job, within, say)
	}
	if err := plan.Protect(); err != nil {
		return task.JobID{}, publisher.CodeUsage.Errorf("%w", err)
	}
	jobs := JobsOf(&plan.Chain)
	if jobs[0].Private != nil {
		if err := a.requireVersion5(ctx, "private chains"); err != nil {
			return task.JobID{}, err
		}
	}
	for _, job := range jobs {
		publisher.Salt(job)
	}
	return a.withFiles(ctx, plan.Blobs, func(ctx context.Context) (task.JobID, error) {
		if err := a.provide(ctx, plan.Project, plan.Blobs, plan.Versions, say, jobs...); err != nil {
			return task.JobID{}, err
		}
		request := protocol.SubmitChain{
			Project: plan.Project, Chain: protocol.EncodeChain(&plan.Chain), Keep: plan.Keep,
			Refereeing: protocol.Refereeing{Attends: a.Attends, Strict: plan.Strict},
		}
		return a.submit(ctx, a.session, protocol.PurposeSubmitChain, request, request.Chain, plan.Strict, plan.Blobs)
	})
}

// JobsOf returns the job of each step of a chain.
func JobsOf(chain *task.Chain) (jobs []*task.JobSpec) {
	for i := range chain.Steps {
		jobs = append(jobs, &chain.Steps[i].Job)
	}
	return jobs
}

// provide checks that the cluster can take some jobs, creates their project, uploads their files, and publishes their
// programs.
func (a *Account) provide(ctx context.Context, project string, blobs []publisher.Blob, versions []publisher.Version, say sayFunc, jobs ...*task.JobSpec) error {
	if err := a.checkPrivacy(ctx, jobs[0]); err != nil {
		return err
	}
	if err := a.checkFeatures(ctx, jobs); err != nil {
		return err
	}
	if notice := a.ClosingNotice(ctx); notice != "" {
		a.Config.Logger.Warn(notice)
	}
	if _, err := a.Call(ctx, protocol.PurposeCreateProject, protocol.CreateProject{Name: project, AccountName: a.Name()}); err != nil {
		if protocol.HasCode(err, protocol.CodeConflict) {
			err = fmt.Errorf("%w: change `project:` in the job file, or give the key of the project's owner with --account", err)
		}
		return err
	}
	if err := a.uploadAll(ctx, blobs, say, jobs...); err != nil {
		return err
	}
	for _, v := range versions {
		_, err := a.publish(ctx, project, v.App, v.Program, v.Meter, !isPublic(jobs, v.Program))
		if protocol.HasCode(err, protocol.CodeConflict) { // a job names the program itself, so it does with the other name
			if jobs[0].Private == nil { // a private job's app has no name of its own
				say("The program for app %s is already published in project %s under a different name, and keeps that name.", v.App, project)
			}
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (a *Account) submit(ctx context.Context, session *remote.Session, purpose protocol.Purpose, payload any, spec []byte, strict bool, blobs []publisher.Blob) (task.JobID, error) {
	done, err := session.Call(ctx, purpose, payload)
	if err != nil {
		return task.JobID{}, err
	}
	if a.Submitted != nil {
		a.Submitted(done.Job, spec, strict, blobs)
	}
	return done.Job, nil
}
