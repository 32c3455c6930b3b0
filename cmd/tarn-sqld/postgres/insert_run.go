package postgres

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/dialect"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// insertRun is a series of INSERT … VALUES into the same columns, with no other statement between them, as executemany
// sends it. A call to the node for each would cost many times more than its row. So once a run is long enough, the
// port keeps the rows that it knows to be valid, and sends them together before any other statement:
//
//	INSERT INTO t VALUES (1, 'a')     runs on the node
//	…
//	INSERT INTO t VALUES (9, 'i')     is buffered
//	INSERT INTO t VALUES (1, 'j')     may be a duplicate: the buffer is sent, and the node runs the statement
//
// The port never rejects a row, so each error comes from the node, and at the statement that has caused it. The table
// cannot change meanwhile, because the transaction keeps its snapshot while it has a buffer.
type insertRun struct {
	target     string // see targetOf; "": there is no run
	statements int
	unbuffered int           // rows that the node has inserted since the last attempt to open a buffer
	attempts   int           // that have not paid off
	maxima     [][]byte      // knownKeys.maxima at the last attempt
	buffer     *insertBuffer // nil: none
}

const (
	// minInsertRun is the number of rows before the first attempt to open a buffer, which costs several calls. It
	// doubles with each attempt that does not pay off.
	minInsertRun = 8

	// maxBufferAge is the time after which the next INSERT sends the buffer, so that the node's transaction does not
	// time out while its client is active.
	maxBufferAge = 10 * time.Second
)

// mayBuffer reports whether the run has a buffer, or has not tried to open one yet.
func (r *insertRun) mayBuffer() bool { return r.buffer != nil || (r.target != "" && r.attempts == 0) }

// discard ends the run without sending its rows.
func (r *insertRun) discard() {
	if r.buffer != nil {
		r.buffer.memory.Close()
	}
	*r = insertRun{}
}

// endInserts sends the buffered rows, and ends the run. ctx must not be in the transaction yet.
func (s *session) endInserts(ctx context.Context) error {
	defer s.tx.inserts.discard()
	if s.tx.inserts.buffer == nil {
		return nil
	}
	return s.tx.inserts.buffer.flush(s.tx.node.InSameSnapshot(ctx))
}

// closeBuffer sends the buffered rows, if there are any, and forgets the table's keys.
func (r *insertRun) closeBuffer(ctx context.Context) error {
	b := r.buffer
	if b == nil {
		return nil
	}
	r.buffer = nil
	defer b.memory.Close()
	if b.accepted > minInsertRun<<r.attempts {
		r.attempts = 0
	}
	return b.flush(ctx)
}

// plainInsert is a statement for which sql.PlainValues is not nil.
type plainInsert struct {
	*syntax.Insert
	rows       []*syntax.Row
	parameters wire.Parameters
	target     string
	resolve    func() error // applies search_path, which may need a call to the node
}

// targetOf returns all of an INSERT but its values.
func targetOf(insert syntax.Insert, width int) string {
	insert.Source = nil
	return syntax.Canonical(&insert) + strconv.Itoa(width)
}

// planInsert plans a plainInsert whose names are not resolved yet.
func (s *session) planInsert(st parsedStatement, parameters wire.Parameters) job {
	insert := plainInsert{
		Insert:     st.tree.(*syntax.Insert),
		rows:       sql.PlainValues(st.tree).Rows,
		parameters: parameters,
		resolve:    sync.OnceValue(func() error { return s.resolveRelations(st.tree) }),
	}
	insert.target = targetOf(*insert.Insert, len(insert.rows[0].Values))

	onNode := s.planChange(st, parameters)
	return job{changes: onNode.changes, mayBuffer: true, do: func(ctx context.Context) (string, error) {
		isBuffered, err := s.bufferInsert(ctx, insert)
		if err != nil || isBuffered {
			return insertTag + strconv.Itoa(len(insert.rows)), err
		}
		s.tx.inserts.unbuffered += len(insert.rows)
		if err := insert.resolve(); err != nil {
			return "", err
		}
		ctx, err = s.within(ctx) // without its buffer, the transaction may see further commits
		if err != nil {
			return "", err
		}
		return onNode.do(ctx)
	}}
}

// bufferInsert tries to buffer the rows of an INSERT. If it cannot, it sends all earlier rows.
func (s *session) bufferInsert(ctx context.Context, insert plainInsert) (isBuffered bool, _ error) {
	r := &s.tx.inserts
	if r.target != insert.target || s.tx.node == nil {
		err := r.closeBuffer(ctx)
		*r = insertRun{target: insert.target}
		return false, err
	}

	r.statements++
	if r.buffer == nil && r.unbuffered >= minInsertRun<<r.attempts {
		r.unbuffered = 0
		r.attempts++
		if err := s.openBuffer(ctx, insert); err != nil {
			return false, err
		}
	}
	if r.buffer == nil || !r.buffer.add(ctx, insert) {
		return false, r.closeBuffer(ctx)
	}
	if r.buffer.bytes > maxBufferBytes || time.Since(r.buffer.flushed) > maxBufferAge {
		return true, r.buffer.flush(ctx)
	}
	return true, nil
}

// openBuffer gives the run a buffer, if its table and the user's privileges allow that.
func (s *session) openBuffer(ctx context.Context, insert plainInsert) error {
	if err := insert.resolve(); err != nil {
		return err
	}
	path := dialect.TrimQualifiers(insert.Table.Path, s.settings.database)
	table, err := s.node.Resolve(ctx, naming.JoinName(path.Qualifier(1).Name, path.Last().Name))
	if err != nil {
		return nil // the statement reports it
	}

	const savepoint = "buffer" // a failed call must not abort the transaction
	b := newInsertBuffer(s, table, insert)
	if b == nil || s.tx.node.Save(ctx, savepoint) != nil {
		return nil
	}
	b.memory = s.sessionMemory()
	if b.open(ctx, &s.tx.inserts) {
		s.tx.inserts.buffer = b
		return s.tx.node.Release(ctx, savepoint)
	}
	b.memory.Close()
	if err := s.tx.node.RollbackTo(ctx, savepoint); err != nil {
		return err
	}
	return s.tx.node.Release(ctx, savepoint)
}
