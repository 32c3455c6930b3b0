package replica

import (
	"context"
	"runtime"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"golang.org/x/sys/unix"
)

// maxCommitCPU limits the CPU time of a transaction's DDL. Its commit applies all changes again as one log entry, and
// nothing else commits meanwhile. The time is measured, because the cost of a change depends on its kind and on the
// size of its objects. That happens before the commit, so State.Apply stays deterministic.
const maxCommitCPU = time.Second

// applyMetered is like apply on the transaction's state, and rejects further DDL beyond maxCommitCPU. Administrators
// have no limit, so that they can drop a schema of any size. The caller holds t.mu.
func (t *Transaction) applyMetered(ctx context.Context, cmd catalog.Command) (*catalog.State, catalog.Result) {
	if _, isRows := cmd.Change.(*catalog.CommitSegments); isRows { // the commit combines them
		return t.apply(t.state, cmd)
	}
	if t.commitCPU > maxCommitCPU && !auth.HasRole(ctx, auth.Admin) {
		err := fault.Errorf(fault.LimitExceeded,
			"the transaction has too many changes of definitions: "+
				"its commit would delay other commits for more than %v",
			maxCommitCPU).WithHint("COMMIT, and make the other changes in another transaction")
		return t.state, catalog.Result{Err: err}
	}

	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	before := threadCPU()
	next, r := t.apply(t.state, cmd)
	if r.Err == nil {
		t.commitCPU += threadCPU() - before
	}
	return next, r
}

// threadCPU returns the CPU time of the current thread.
func threadCPU() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now) // the clock always exists
	return time.Duration(now.Nano())
}
