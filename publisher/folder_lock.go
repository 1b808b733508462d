package publisher

import (
	"context"

	"github.com/sheafgrid/sheaf/task"
)

// savedLockName is the file in a fetched folder that lists the packages of the job's environment.
const savedLockName = "sheaf.lock"

// saveLock writes the lock of a job that ran in an environment.
func (f *fetcher) saveLock(ctx context.Context) error {
	in := f.spec.Lock()
	if in == nil {
		return nil
	}
	_, err := f.saveBlob(ctx, savedLockName, in.Blob, in.Size)
	return err
}

// checkLock compares a saved lock with the specification. Older versions of Sheaf save none.
func (v *verifier) checkLock(ctx context.Context, spec *task.JobSpec) {
	_, err := v.root.Lstat(savedLockName)
	if err != nil || spec == nil || spec.Lock() == nil {
		return
	}
	v.expected[savedLockName] = true
	if in := spec.Lock(); checkFile(ctx, v.root, savedLockName, &task.OutputFile{Size: in.Size, Digest: in.Blob}) != nil {
		v.report.add(savedLockName, "the file does not match the job's specification")
	}
}
