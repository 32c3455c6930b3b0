package copy

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/retry"
)

// A statement fails at its first bad object, because somebody reads its error. A copy job reports the object instead,
// and loads the others:
//
//	a b c d   fails
//	a b       is committed
//	    c d   fails
//	    c     fails, and is reported
//	      d   is committed, unless the order of the objects matters

// Limits of the bad objects of one job.
const (
	maxReported   = 5      // by name
	maxRemembered = 10_000 // further objects are read again in each run
)

// badObjectRetry spaces the attempts on an unchanged object, which may succeed after a change of the table.
var badObjectRetry = retry.Policy{Delay: time.Second, MaxDelay: maxBackoff}

// errBlocked ends a run at a bad object that the later objects must not overtake.
var errBlocked = errors.New("later objects wait for a bad object")

// badObject is an object that cannot be loaded, or that was overwritten after its load.
type badObject struct {
	etag      string
	isChanged bool
	reason    string // without values of rows
	attempts  int
	retryAt   time.Time
}

// badObjects collects the bad objects of one run of a job. It is not safe for concurrent use.
type badObjects struct {
	earlier   map[string]badObject // of the previous run, by URL; read-only
	isOrdered bool                 // a bad object blocks the later ones

	found   map[string]badObject
	count   int
	retryAt time.Time // the earliest of all
}

// awaitsRetry reports whether an object has failed recently, with the same content.
func (b *badObjects) awaitsRetry(url string, o object) bool {
	known := b.earlier[url]
	return known.etag == o.etag && !known.isChanged && time.Now().Before(known.retryAt)
}

// lineOfError matches the line number that follows the URL in the error of a load.
var lineOfError = regexp.MustCompile(`^: line \d+`)

// addFailed adds an object whose load has failed. It returns errBlocked if the run must end.
func (b *badObjects) addFailed(url string, o object, failure error) error {
	_, afterURL, _ := strings.Cut(fault.FromError(failure).Message, url)
	bad := badObject{
		etag:     o.etag,
		reason:   url + lineOfError.FindString(afterURL) + ": " + fault.Redact(failure),
		attempts: 1,
	}
	if known := b.earlier[url]; known.etag == o.etag {
		bad.attempts += known.attempts
	}
	bad.retryAt = time.Now().Add(badObjectRetry.Backoff(bad.attempts))
	return b.add(url, bad)
}

// addChanged is addFailed for an object that was overwritten after its load.
func (b *badObjects) addChanged(url string) error {
	return b.add(url, badObject{
		isChanged: true,
		reason:    url + " was overwritten after its load",
		retryAt:   time.Now().Add(maxBackoff),
	})
}

func (b *badObjects) add(url string, bad badObject) error {
	b.count++
	if b.count <= maxRemembered {
		b.found[url] = bad
	}
	if b.count == 1 || bad.retryAt.Before(b.retryAt) {
		b.retryAt = bad.retryAt
	}
	if b.isOrdered {
		return errBlocked
	}
	return nil
}

// note returns the outcome of a run that has otherwise succeeded.
func (b *badObjects) note(job uint64) catalog.NoteCopyJob {
	var names, reasons []string
	urls := slices.Sorted(maps.Keys(b.found))
	for _, url := range urls[:min(len(urls), maxReported)] {
		bad := b.found[url]
		problem := "cannot be loaded"
		if bad.isChanged {
			problem = "was overwritten after its load"
		}
		names = append(names, fmt.Sprintf("%q %s", url, problem))
		reasons = append(reasons, bad.reason)
	}

	var rest string
	switch {
	case b.count > maxReported:
		rest = fmt.Sprintf("; and %d more", b.count-maxReported)
	case b.count > 0 && b.isOrdered:
		rest = "; later objects wait, because MODE upsert loads them in order"
	}
	return catalog.NoteCopyJob{
		ID:         job,
		Error:      strings.Join(reasons, "; ") + rest,
		BadObjects: strings.Join(names, "; ") + rest,
	}
}

// jobErrors are the errors that no single object causes.
var jobErrors = []fault.Code{
	fault.TableNotFound, fault.ReadOnly, fault.DiskFull, fault.Unavailable, fault.Unauthenticated,
	fault.PermissionDenied, fault.OutcomeUnknown, fault.Canceled, fault.DeadlineExceeded, fault.QuotaExceeded,
}

// isolates reports whether the loader should search for the objects that cause an error. A wrong guess only delays an
// object, because bad objects are retried.
func (l *loader) isolates(err error) bool {
	isRunningJob := l.bad != nil && l.ctx.Err() == nil && l.s.Engine.Catalog.View().External.HasJob(l.job)
	return isRunningJob && !slices.Contains(jobErrors, fault.FromError(err).Code)
}

// isolate loads the good objects of a batch that has failed, by bisection. The error itself may name no object, as for
// a duplicate key.
func (l *loader) isolate(objects []pendingObject, failure error) error {
	if len(objects) == 1 {
		return l.bad.addFailed(l.urlOf(objects[0].key), objects[0].object, failure)
	}
	half := len(objects) / 2
	if err := l.loadObjects(objects[:half]); err != nil {
		return err
	}
	return l.loadObjects(objects[half:])
}
