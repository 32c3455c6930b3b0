package copy

import (
	"context"
	"errors"
	"io"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/query/quota"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/service/bucket"
	"github.com/tarnlake/tarn/daemon/service/loads"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/client/load"
	"github.com/tarnlake/tarn/internal/retry"
)

// Service runs the statements, with the rights of the caller in the context. All fields are required. It is safe for
// concurrent use.
type Service struct {
	*stream.Lake
	Buckets *bucket.Service
	Loads   *loads.Service

	// Tables returns the tables as a session may change them.
	Tables func(session.Session) load.Tables

	// Limits returns the caller's limits for query memory.
	Limits func(ctx context.Context, sess session.Session, evict func(error)) scan.Options

	runs sync.Map // the lastRun of copy jobs on this node, by id
}

// object is an entry of a listing.
type object struct {
	key, etag string
	size      int64

	id        string // survives a rename; "": the object is on a remote, which has no renames
	isRenamed bool
}

// store is a bucket as one caller may use it.
type store interface {
	// list returns the objects with a prefix after a key. Only the last page has fewer than pageObjects.
	list(prefix, after string) ([]object, error)

	// open returns the content of a listed object. It, or a read, fails with fault.Conflict if the object has changed.
	open(object) (source.File, error)

	// put creates or overwrites an object. It has no effect if body fails.
	put(key, contentType string, body io.Reader) error
}

// pageObjects is the size of a listing's page, and so the largest number of objects in one commit.
const pageObjects = wire.MaxListed

// transfer is the use of a URL by one statement.
type transfer struct {
	location
	store
	ctx    context.Context // also ends if other queries need the memory
	end    context.CancelCauseFunc
	memory *quota.Query
	bytes  int64 // reserved for decoding or encoding
}

// Limits of the query memory that a transfer reserves, in bytes.
const (
	minMemory = 64 << 20
	maxMemory = wire.MaxBatchMemory
)

// memoryWait makes a transfer wait about 30 seconds for other queries to free memory.
var memoryWait = retry.Policy{Attempts: 120, Delay: 10 * time.Millisecond, MaxDelay: 250 * time.Millisecond}

// begin returns a transfer, which the caller must close.
func (s *Service) begin(ctx context.Context, sess session.Session, url string) (*transfer, error) {
	at, err := parseURL(url)
	if err != nil {
		return nil, err
	}
	return s.reserve(ctx, sess, at)
}

func (s *Service) reserve(ctx context.Context, sess session.Session, at location) (_ *transfer, err error) {
	n := &transfer{location: at}
	n.ctx, n.end = context.WithCancelCause(ctx)
	limits := s.Limits(n.ctx, sess, n.end)
	n.memory = limits.Pool.Open(n.ctx, quota.Config{
		User:  limits.User,
		Limit: limits.MemoryLimit(),
		Small: true,
		Meter: limits.Meter,
		Evict: n.end,
	})
	n.bytes = min(max(limits.MemoryLimit()/16, minMemory), maxMemory)
	n.store = &ownBucket{s.Buckets, n.ctx, n.bucket}
	limits.Meter.Idle()
	err = memoryWait.Do(n.ctx, func() (bool, error) {
		err := n.memory.Take(n.bytes, "the buffers for files")
		return err != nil && fault.FromError(err).State == fault.OutOfMemory, err
	})
	limits.Meter.Busy()
	if err == nil && n.remote != "" {
		n.store, err = s.connect(n.ctx, n.location)
	}
	if err != nil {
		n.close()
		return nil, err
	}
	return n, nil
}

func (n *transfer) close() {
	n.end(nil)
	n.memory.Close()
}

// pages yields the objects that match the URL, in the order of their keys. No page is empty.
func (n *transfer) pages() iter.Seq2[[]object, error] {
	return func(yield func([]object, error) bool) {
		after := ""
		tables := tableFinder{n, map[string]bool{}}
		for more := true; more; {
			page, err := n.list(n.prefix(), after)
			if err != nil {
				yield(nil, err)
				return
			}
			if err := tables.check(page, after); err != nil {
				yield(nil, err)
				return
			}
			more = len(page) == pageObjects
			if more {
				after = page[len(page)-1].key
			}

			page = slices.DeleteFunc(page, func(o object) bool { return !n.selects(o) })
			if len(page) > 0 && !yield(page, nil) {
				return
			}
		}
	}
}

func (n *transfer) selects(o object) bool { return o.size > 0 && n.matches(o.key) }

func (n *transfer) errNoMatch() error {
	return fault.Errorf(fault.BadInput, "no object matches %s", n.urlOf(n.pattern)).
		WithHint("check the prefix; ** matches any number of folders")
}

var inputErrors = []fault.Code{fault.BadInput, fault.SchemaMismatch, fault.InvalidArgument, fault.Unsupported}

// explain returns the reason if the node has ended the transfer. hint, unless it is "", replaces the hints that name
// flags of tarn ingest.
func (n *transfer) explain(err error, hint string) error {
	if err == nil || errors.Is(err, source.ErrTableFiles) {
		return err
	}
	if reason, isEvicted := context.Cause(n.ctx).(*fault.Error); isEvicted {
		return reason
	}
	if errors.Is(err, wire.ErrBudget) {
		return fault.FromError(err).WithHint("the limit follows from the %d MiB of query memory reserved for the "+
			"URL; raise the memory limit, or load the file with tarn ingest", n.bytes>>20)
	}
	if e := fault.FromError(err); hint != "" && strings.Contains(e.Hint, "--") && slices.Contains(inputErrors, e.Code) {
		return e.WithHint("%s", hint)
	}
	return err
}
