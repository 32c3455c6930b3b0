// Package activity tracks the statements and sessions of one node, and buffers finished statements for the query log:
//
//	ctx, query := registry.Begin(ctx, user, session, cancel)
//	activity.Of(ctx).SetText(sql)
//	registry.End(query, err)
//
// It does no I/O. See docs/internals/cluster.md#system-tables.
package activity

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
)

// Registry has a node's running statements and sessions. It is safe for concurrent use.
type Registry struct {
	prefix string // of query ids
	log    *Log   // nil: none
	closed chan struct{}
	last   atomic.Int64 // number of the newest query

	mu       sync.Mutex
	running  map[int64]*Query
	sessions map[transport.SessionKey]*openSession
	totals   Totals
}

// Totals counts finished statements.
type Totals struct {
	Queries int64
	Elapsed time.Duration
}

// New returns the registry of the node with a UUID. log receives finished statements, and may be nil.
func New(node string, log *Log) *Registry {
	r := &Registry{
		prefix: Prefix(node), log: log, closed: make(chan struct{}),
		running: map[int64]*Query{}, sessions: map[transport.SessionKey]*openSession{},
	}
	r.last.Store(time.Now().UnixMicro()) // so that no id of an earlier process is reused
	return r
}

// Prefix returns the start of all query ids of the node with a UUID.
func Prefix(node string) string { return node[:min(len(node), 8)] + "-" }

// Viewer is a caller who lists or ends queries and sessions.
type Viewer struct {
	User    string `json:"user,omitempty"`
	IsAdmin bool   `json:"admin,omitempty"`
}

func (v Viewer) sees(user string) bool { return v.IsAdmin || v.User == user }

// Query is a running statement. Its methods do nothing for nil, and are safe for concurrent use.
type Query struct {
	Meter progress.Meter

	number  int64
	user    string
	label   string
	started time.Time
	session *openSession // nil: none
	cancel  context.CancelCauseFunc

	timeout time.Duration
	timer   *time.Timer // nil: no timeout

	text        atomic.Pointer[string]
	plan        atomic.Pointer[Plan]
	rows, bytes atomic.Int64 // of the result
	rowsWritten atomic.Int64

	isCommitted, isReplay atomic.Bool
	ended                 chan struct{} // closed by End; nil until Kill needs it. Registry.mu guards it
}

// SetTimeout calls expire after a time, unless stop is called first. It must precede the statement's work.
func (q *Query) SetTimeout(timeout time.Duration, expire func()) (stop func() bool) {
	q.timeout = timeout
	q.timer = time.AfterFunc(timeout, expire)
	return q.timer.Stop
}

// RestartTimeout gives the next execution of a repeated statement the whole timeout. q may be nil.
func (q *Query) RestartTimeout() {
	if q != nil && q.timer != nil {
		q.timer.Reset(q.timeout)
	}
}

// The values of Plan.Kind for changes of tables.
const (
	Write   = "write" // a statement
	Load    = "load"
	Appends = "appends" // the sum of several
)

// Plan summarizes how a statement runs. It has no literals.
type Plan struct {
	Kind           string // such as "scan" or "tarn-sqld"
	Table          string // "": the statement is not one scan
	Read, Segments int    // segments after and before pruning
}

// String returns a text such as "scan orders: 3 of 40 segments".
func (p Plan) String() string {
	if p.Table == "" {
		return p.Kind
	}
	return p.Kind + " " + p.Table + ": " + strconv.Itoa(p.Read) + " of " + strconv.Itoa(p.Segments) + " segments"
}

type queryKey struct{}

// Of returns the statement that a context belongs to, or nil.
func Of(ctx context.Context) *Query {
	q, _ := ctx.Value(queryKey{}).(*Query)
	return q
}

// maxText is the length in bytes at which statements are truncated.
const maxText = 4 << 10

// clip returns at most n bytes of a text, as valid UTF-8 that does not keep a longer text in memory.
func clip(text string, n int) string {
	if len(text) > n {
		text = strings.Clone(text[:n])
	}
	return strings.ToValidUTF8(text, "")
}

// SetText records the statement's SQL.
func (q *Query) SetText(sql string) {
	if q != nil {
		q.text.Store(new(clip(sql, maxText)))
	}
}

// SetPlan records how the statement runs.
func (q *Query) SetPlan(p Plan) {
	if q != nil {
		q.plan.Store(&p)
	}
}

// SetCommitted records that a write has taken effect, so that it is logged as a success even if its result is lost. A
// replay only fetches the result of an earlier attempt, and is not logged.
func (q *Query) SetCommitted(isReplay bool) {
	if q != nil {
		q.isCommitted.Store(true)
		q.isReplay.Store(isReplay)
	}
}

// AddResult counts rows and bytes that were sent to the client.
func (q *Query) AddResult(rows, bytes int64) {
	if q != nil {
		q.rows.Add(rows)
		q.bytes.Add(bytes)
		q.Meter.Transfer(bytes)
	}
}

// AddWritten counts the rows of a write to a table.
func (q *Query) AddWritten(table string, r wire.Receipt) {
	if q != nil && table != "" && !r.Duplicate {
		q.Meter.AddTable(table)
		q.rowsWritten.Add(cmp.Or(r.Rows, r.Deleted))
	}
}

// ResultRows returns the number of rows that were sent so far.
func (q *Query) ResultRows() int64 {
	if q == nil {
		return 0
	}
	return q.rows.Load()
}

// Text returns the statement's SQL, or "".
func (q *Query) Text() string {
	if q == nil {
		return ""
	}
	if text := q.text.Load(); text != nil {
		return *text
	}
	return ""
}

// Begin registers a statement, which Kill ends with cancel. key may be "". The caller must call End.
func (r *Registry) Begin(
	ctx context.Context, user string, key transport.SessionKey, cancel context.CancelCauseFunc,
) (context.Context, *Query) {
	ctx, q := r.newQuery(ctx, user)
	q.cancel = cancel
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running[q.number] = q
	if s := r.sessions[key]; s != nil && s.user == user {
		q.session = s
		s.running++
		s.last = q
		s.changed = q.started
	}
	return ctx, q
}

// BeginLoad measures a load, and logs it when end is called. It is not listed, and no limit on statements counts it.
func (r *Registry) BeginLoad(ctx context.Context, user string) (_ context.Context, end func(error)) {
	ctx, q := r.newQuery(ctx, user)
	q.SetPlan(Plan{Kind: Load})
	return ctx, func(err error) { r.finish(q, time.Since(q.started), err) }
}

// newQuery returns a query whose meter runs, and its context.
func (r *Registry) newQuery(ctx context.Context, user string) (context.Context, *Query) {
	q := &Query{number: r.last.Add(1), user: user, label: transport.LabelOf(ctx), started: time.Now()}
	q.Meter.Start()
	return progress.With(context.WithValue(ctx, queryKey{}, q), &q.Meter), q
}

// End removes a statement, and logs it with its error.
func (r *Registry) End(q *Query, err error) {
	elapsed := time.Since(q.started)
	r.mu.Lock()
	delete(r.running, q.number)
	r.totals.Queries++
	r.totals.Elapsed += elapsed
	if q.session != nil {
		q.session.running--
		q.session.changed = q.started.Add(elapsed)
	}
	if q.ended != nil {
		close(q.ended)
	}
	r.mu.Unlock()
	r.finish(q, elapsed, err)
}

// finish stops the meter of a query, and logs the query.
func (r *Registry) finish(q *Query, elapsed time.Duration, err error) {
	q.Meter.Stop()
	if r.log != nil && !q.isReplay.Load() {
		r.log.add(r.entryOf(q, elapsed, err))
	}
}

// LogAppend logs a batch that the call in ctx has appended. All appends of a user with one label to one table share a
// row in each batch of the log.
func (r *Registry) LogAppend(ctx context.Context, user, table string, batch arrow.RecordBatch) {
	if r.log != nil {
		r.log.addAppend(appender{user, transport.LabelOf(ctx), table}, batch.NumRows(), schema.BatchBytes(batch))
	}
}

// Preceding returns the number of running statements of q's user that began before q.
func (r *Registry) Preceding(q *Query) (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, other := range r.running {
		if other.user == q.user && other.number < q.number {
			n++
		}
	}
	return n
}

// Totals returns the counts since the node has started.
func (r *Registry) Totals() Totals {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.totals
}

func queryID(prefix string, number int64) string { return prefix + strconv.FormatInt(number, 36) }

// Queries returns the running statements that v sees, in any order and without node names.
func (r *Registry) Queries(v Viewer) (list []wire.RunningQuery) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, q := range r.running {
		if !v.sees(q.user) {
			continue
		}
		found := wire.RunningQuery{ID: queryID(r.prefix, q.number), User: q.user, Started: q.started, SQL: q.Text()}
		used := q.Meter.Usage()
		found.RowsRead = used.Rows
		found.RowsTotal = used.Expected
		if v.IsAdmin {
			found.RowsRead += used.HiddenRows
			found.RowsTotal += used.HiddenExpected
		}
		if q.session != nil {
			found.Session = q.session.state.ID
		}
		list = append(list, found)
	}
	return list
}

// Target describes the statement or session that a kill or signal was for.
type Target struct {
	User        string `json:"user,omitempty"`
	IsCommitted bool   `json:"committed,omitempty"` // the kill came too late
}

// killWait limits how long Kill waits for the outcome of a write.
const killWait = 2 * time.Second

// Kill cancels a statement with a reason, and waits for the outcome of a write. It returns nil if v does not see the
// statement.
func (r *Registry) Kill(v Viewer, id string, reason error) *Target {
	digits, isOwn := strings.CutPrefix(id, r.prefix)
	number, _ := strconv.ParseInt(digits, 36, 64) // no query has the number 0
	r.mu.Lock()
	q := r.running[number]
	if q != nil && q.ended == nil {
		q.ended = make(chan struct{})
	}
	r.mu.Unlock()
	if !isOwn || q == nil || !v.sees(q.user) {
		return nil
	}

	q.cancel(reason)
	if p := q.plan.Load(); p != nil && p.Kind == Write {
		select {
		case <-q.ended:
		case <-time.After(killWait):
		}
	}
	return &Target{User: q.user, IsCommitted: q.isCommitted.Load()}
}
