package replica

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/internal/replication"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/retry"
	"golang.org/x/sync/errgroup"
)

// Replication is the replication of one source into one schema. Set its fields, and call one method.
type Replication struct {
	Config   replication.Config
	Connect  func(context.Context, cdc.Options) (cdc.Source, error)
	Lake     *rpc.Client // not needed by Check
	Out      io.Writer   // for messages
	Terminal io.Writer   // for the progress bar, or nil

	owner      string // identifies this run in the state
	isClaimed  bool
	isResuming bool // the lake has the state of a replication that follows a log
	progress   progress
	recopies   recopies
	warned     sync.Map // the messages of the printed warnings

	absences map[string]absence // by source name; see awaitsRename
}

// errReplan ends a session whose state is out of date.
var errReplan = errors.New("the state of the replication has changed")

var retries = retry.Policy{Delay: 100 * time.Millisecond, MaxDelay: objdef.SyncHeartbeat, Jitter: true}

// Run copies the tables, and then follows the log until ctx ends, which is no error. It retries while the source or the
// lake is unavailable. A later Run for the same schema ends this run with fault.Conflict.
func (r *Replication) Run(ctx context.Context) error {
	r.owner = rand.Text()
	for failures := 0; ; failures++ {
		began := time.Now()
		err := r.runSession(ctx)
		if time.Since(began) > time.Minute {
			failures = 0
		}

		switch {
		case err == nil, ctx.Err() != nil && r.Config.Once:
			return err
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, errReplan), errors.Is(err, cdc.ErrTableMissing):
			failures = 0
		default:
			if err := r.report(ctx, err); err != nil {
				return err
			}
		}
		retry.Sleep(ctx, retries.Backoff(failures+1))
	}
}

// report records the error of a session in the state. It returns nil if another session may follow.
func (r *Replication) report(ctx context.Context, failure error) error {
	failed, isTable := errors.AsType[*cdc.TableError](failure)
	var err error
	switch {
	case errors.Is(failure, errReplaced), !r.isClaimed && !(r.isResuming && fault.IsCode(failure, fault.Unavailable)):
		return failure
	case isTable:
		err = r.amend(ctx, func(c *commit) { r.fail(c, failed) })
		failure = err
	case errors.Is(failure, cdc.ErrUndecodable):
		err = r.amend(ctx, r.skipLog)
	case r.isClaimed && fault.IsCode(failure, fault.VersionNotFound):
		err = r.amend(ctx, func(c *commit) { c.stopForLostLog(failure) })
	case r.isClaimed:
		err = r.amend(ctx, func(c *commit) { c.status.setError(failure) }) // fails if the lake is the reason
	}
	switch {
	case errors.Is(err, errReplaced): // that explains any failure
		return err
	case isFatal(failure):
		return failure
	case failure != nil:
		r.printf("retrying: %s", errorText(failure))
	}
	return nil
}

// isFatal reports whether an error needs the user.
func isFatal(err error) bool {
	codes := []fault.Code{
		fault.InvalidArgument, fault.Unsupported, fault.PermissionDenied, fault.Unauthenticated, fault.VersionNotFound,
	}
	return err != nil && slices.Contains(codes, fault.FromError(err).Code)
}

// errorText returns an error with its hint, in a size that fits a position.
func errorText(err error) string {
	e := fault.FromError(err)
	if e.Hint == "" {
		return fmt.Sprintf("%.300s", e.Message)
	}
	return fmt.Sprintf("%.300s; try: %.200s", e.Message, e.Hint)
}

// storedText is errorText without the values of rows, which a purge could not erase from the state. A hint is only
// stored with a whole message.
func storedText(err error) string {
	if !fault.IsStorable(err) {
		return fault.Redact(err)
	}
	return errorText(err)
}

func (r *Replication) printf(format string, args ...any) {
	r.progress.print(r.Out, fmt.Sprintf(format, args...))
}

// session is a replication with its loaded state and a connection to the source.
type session struct {
	*Replication
	*state
	source cdc.Source
	isDown bool // Verify has waited in vain for the replication
}

// open loads the state, which may be new, and connects to the source.
func (r *Replication) open(ctx context.Context, isOnce func(*state) bool) (*session, error) {
	st, err := loadState(ctx, r.Lake, r.Config.Into)
	if err != nil {
		return nil, err
	}
	r.isResuming = st.exists() && !r.Config.Once
	source, err := r.Connect(ctx, cdc.Options{URL: r.Config.Source, Name: st.status.Name, IsOnce: isOnce(st)})
	return &session{Replication: r, state: st, source: source}, err
}

// runSession returns nil after a copy with Config.Once.
func (r *Replication) runSession(ctx context.Context) error {
	s, err := r.open(ctx, func(*state) bool { return r.Config.Once })
	if err != nil {
		return err
	}
	defer s.source.Close()
	if err := s.claim(ctx); err != nil {
		return err
	}
	if !r.Config.Once {
		if err := s.resume(ctx); err != nil {
			return err
		}
	}
	if err := s.prepare(ctx); err != nil {
		return err
	}
	if r.Config.Once {
		return s.copyOnce(ctx)
	}

	f, err := s.newFollower(ctx)
	if err != nil {
		return err
	}
	defer f.close()
	g, ctx := errgroup.WithContext(ctx)
	active := s.in(objdef.SyncPending, objdef.SyncCopying, objdef.SyncCatchingUp, objdef.SyncFollowing)
	batch := s.toCopy()
	g.Go(func() error {
		if err := s.subscribe(ctx, active); err != nil || len(batch) == 0 {
			return err
		}
		retry.Sleep(ctx, r.recopies.delay(batch))
		return cmp.Or(s.copy(ctx, batch), errReplan)
	})
	g.Go(func() error { return f.run(ctx) })
	g.Go(func() error { return s.watchTables(ctx) })
	return g.Wait()
}

// amend changes the state after a session has ended.
func (r *Replication) amend(ctx context.Context, change func(*commit)) error {
	st, err := loadState(ctx, r.Lake, r.Config.Into)
	if err != nil {
		return err
	}
	if st.status.Owner != r.owner {
		return errReplaced
	}
	return st.update(ctx, func(c *commit) error {
		change(c)
		return nil
	})
}

// withoutPassword returns a source's URL without its password and parameters.
func withoutPassword(source string) string {
	u, err := url.Parse(source)
	if err != nil {
		return ""
	}
	if u.User != nil {
		u.User = url.User(u.User.Username())
	}
	u.RawQuery = ""
	return fmt.Sprintf("%.200s", u)
}
