package activity

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Entry is a finished statement or load, or the sum of appends.
type Entry struct {
	Started     time.Time
	User, Label string
	SQL         string // without literals, once Log.Take has returned it
	Plan        Plan
	Elapsed     time.Duration
	Error       *fault.Error // nil: success; it has no literals

	progress.Usage
	ResultRows, ResultBytes, RowsWritten int64

	prefix string
	number int64
}

// ID returns the id that the statement had while it was running, or "" for appends.
func (e *Entry) ID() string {
	if e.number == 0 {
		return ""
	}
	return queryID(e.prefix, e.number)
}

func (r *Registry) entryOf(q *Query, elapsed time.Duration, err error) *Entry {
	e := &Entry{
		Started: q.started, User: q.user, Label: q.label, SQL: q.Text(), Elapsed: elapsed, Usage: q.Meter.Usage(),
		ResultRows: q.rows.Load(), ResultBytes: q.bytes.Load(), RowsWritten: q.rowsWritten.Load(),
		prefix: r.prefix, number: q.number,
	}
	if p := q.plan.Load(); p != nil {
		e.Plan = *p
	}
	if err != nil && !q.isCommitted.Load() {
		e.Error = withoutValues(fault.FromError(err))
	}
	return e
}

// isValid reports whether the statement has succeeded, or has failed only in its execution.
func (e *Entry) isValid() bool {
	return e.Error == nil || (e.Plan.Kind != "" && slices.Contains(executionErrors, e.Error.Code))
}

// redactInvalid returns the text for the log of a statement that is not valid. Names are kept only if the error shows
// that it parsed.
func (e *Entry) redactInvalid() string {
	if (e.Plan.Kind != "" && e.Error.State != "") || slices.Contains(nameErrors, e.Error.Code) {
		return RedactRejected(e.SQL)
	}
	return sql.RedactUnparsed(e.SQL)
}

// RedactRejected is syntax.RedactRejected, but keeps only the keywords of the query within a write. A node may reject a
// write before it parses that query.
func RedactRejected(text string) string {
	text = syntax.RedactRejected(text)
	st := syntax.First(text)
	if query, found := st.FindKeyword("as", "select"); found && st.IsWrite() {
		return text[:query] + sql.RedactUnparsed(text[query:])
	}
	return text
}

// nameErrors are errors about the objects that a parsed statement names.
var nameErrors = []fault.Code{
	fault.TableNotFound, fault.TableExists, fault.ColumnNotFound, fault.VersionNotFound, fault.PermissionDenied,
	fault.Archived, fault.Held,
}

// executionErrors are the errors of valid statements.
var executionErrors = []fault.Code{
	fault.Canceled, fault.DeadlineExceeded, fault.LimitExceeded, fault.Conflict, fault.ReadOnly, fault.OutcomeUnknown,
	fault.SchemaMismatch, fault.KeyExists, fault.NotNullViolation, fault.CheckViolation, fault.QuotaExceeded,
}

// withoutValues drops the message of an error that may quote literals or rows, such as a duplicate key.
func withoutValues(e *fault.Error) *fault.Error {
	kept := &fault.Error{Code: e.Code, State: e.State}
	if e.Code == fault.Canceled || e.Code == fault.DeadlineExceeded {
		kept.Message = clip(e.Message, maxMessage)
	}
	return kept
}

// Sizes in bytes.
const (
	maxMessage    = 256
	entryOverhead = 320
	maxLogBytes   = 16 << 20
)

// Log buffers finished statements until they are written. It drops statements while it has 16 MiB. It is safe for
// concurrent use.
type Log struct {
	Due     job.Signal   // is sent when a quarter of the buffer is used
	Dropped atomic.Int64 // statements that were not stored

	mu      sync.Mutex
	entries []*Entry
	appends map[appender]*Entry // some of entries
	bytes   int
}

// appender identifies the appends that share an entry.
type appender struct{ user, label, table string }

// NewLog returns an empty buffer.
func NewLog() *Log { return &Log{Due: job.NewSignal(), appends: map[appender]*Entry{}} }

func (l *Log) add(e *Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tryAdd(e)
}

// tryAdd buffers an entry, and reports whether there was room. The caller holds l.mu.
func (l *Log) tryAdd(e *Entry) bool {
	if l.bytes >= maxLogBytes {
		l.Dropped.Add(1)
		return false
	}
	wasDue := l.bytes >= maxLogBytes/4
	l.entries = append(l.entries, e)
	l.bytes += entryOverhead + len(e.SQL) + len(e.Label)
	for _, name := range e.Tables {
		l.bytes += len(name)
	}
	if !wasDue && l.bytes >= maxLogBytes/4 {
		l.Due.Send()
	}
	return true
}

// addAppend adds a committed append to the entry of its appender.
func (l *Log) addAppend(by appender, rows, bytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.appends[by]
	if e == nil {
		e = &Entry{Started: time.Now(), User: by.user, Label: by.label, Plan: Plan{Kind: Appends}}
		e.Tables = []string{by.table}
		if !l.tryAdd(e) {
			return
		}
		l.appends[by] = e
	}
	e.RowsWritten += rows
	e.BytesWritten += bytes
}

// Take empties the buffer and returns its entries. Literals are removed here, so that queries do not wait for that.
func (l *Log) Take() []*Entry {
	l.mu.Lock()
	entries := l.entries
	l.entries = nil
	l.bytes = 0
	clear(l.appends)
	l.mu.Unlock()

	redacted := map[string]string{}
	for _, e := range entries {
		if !e.isValid() {
			e.SQL = e.redactInvalid()
			continue
		}
		text, known := redacted[e.SQL]
		if !known {
			text = syntax.Redact(e.SQL)
			redacted[e.SQL] = text
		}
		e.SQL = text
	}
	return entries
}
