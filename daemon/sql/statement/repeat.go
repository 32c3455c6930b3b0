package statement

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/sql"
)

// A repeated statement has a row of parameters for each execution; see wire.Statement.Repeat. Consecutive executions
// that cannot see each other's rows form a group, which is one load. A group that fails is rolled back and tried again
// in smaller groups, so an error is always that of the first execution that fails alone.

// errNotIndependent says that each execution must run alone.
var errNotIndependent = errors.New("the executions may depend on each other")

// repeatedKeyError says that an execution has the key of an earlier one in its group.
type repeatedKeyError struct{ execution int }

func (e repeatedKeyError) Error() string {
	return fmt.Sprintf("execution %d repeats a key", e.execution)
}

// isGroup reports whether the statement runs for several rows of parameters at once.
func (n *Node) isGroup() bool { return n.Source.Repeat > 1 }

// executions returns the statement with the parameters of some of its executions.
func (n *Node) executions(first, count int) wire.Statement {
	s := n.Source
	width := n.width()
	s.Parameters = s.Parameters[first*width:][:count*width]
	s.Repeat = count
	return s
}

// width returns the number of parameters in each execution.
func (n *Node) width() int { return len(n.Source.Parameters) / max(1, n.Source.Repeat) }

// checkRepeatable refuses a repeated statement that may need several loads, unless a transaction makes them atomic.
func (n *Node) checkRepeatable(ctx context.Context, c *sql.Change) error {
	switch {
	case !n.isGroup():
		return nil
	case n.DryRun:
		return sql.RepeatError("a dry run cannot be repeated")
	case replica.TransactionOf(ctx) == nil && !c.IsPlainInsert():
		return sql.RepeatError("outside a transaction, only a plain INSERT INTO … VALUES with one row can be repeated")
	}
	return nil
}

// runRepeated runs all executions of a repeated statement, or none.
func (n *Node) runRepeated(
	ctx context.Context, sess session.Session, c *sql.Change, sent wire.Sent,
) (*wire.Receipt, error) {
	if replica.TransactionOf(ctx) == nil {
		return n.runGroup(ctx, sess, c, sent)
	}
	r := &repetition{node: n, session: sess, change: c, sent: sent, drawn: drawnValues{}}
	run := func(ctx context.Context, _ session.Session) error { return r.run(ctx) }
	if err := n.Transactions.Atomically(ctx, sess, run); err != nil {
		return nil, err
	}
	n.Counts = r.counts
	n.returning = c.Returning
	n.answer = &answer{schema: r.schema, batches: r.returned}
	return &r.total, nil
}

// runGroup runs all executions of n.Source as one statement, and sets Counts.
func (n *Node) runGroup(
	ctx context.Context,
	sess session.Session,
	c *sql.Change,
	sent wire.Sent,
) (*wire.Receipt, error) {
	if !n.isGroup() {
		receipt, err := n.runOnce(ctx, sess, c, sent)
		if err != nil {
			return nil, err
		}
		n.Counts = []int64{receipt.Rows}
		return receipt, nil
	}

	if c.Insert != nil {
		rows, err := sql.RepeatRow(c.Insert.Rows[0], n.Source.Repeat, n.width())
		if err != nil {
			return nil, err
		}
		c = new(*c)
		c.Insert = new(*c.Insert)
		c.Insert.Rows = rows
	}
	n.Counts = slices.Repeat([]int64{1}, n.Source.Repeat) // until a load that may skip rows counts them
	return n.runOnce(ctx, sess, c, sent)
}

// repetition is a repeated statement in a transaction.
type repetition struct {
	node    *Node
	session session.Session
	change  *sql.Change
	sent    wire.Sent // until a group has recorded it

	drawn    drawnValues
	total    wire.Receipt
	counts   []int64 // of the executions so far
	schema   *arrow.Schema
	returned []arrow.RecordBatch
}

func (r *repetition) run(ctx context.Context) error {
	executions := r.node.Source.Repeat
	limit := executions
	if !r.mayGroup(ctx) {
		limit = 1
	}

	for size := limit; len(r.counts) < executions; {
		size = min(size, limit, executions-len(r.counts))
		err := r.runNext(ctx, size)
		repeated, isRepeated := errors.AsType[repeatedKeyError](err)
		switch {
		case err == nil:
			size *= 2
			activity.Of(ctx).RestartTimeout()
		case size == 1 || fault.IsCode(err, fault.Conflict):
			return err
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, errNotIndependent):
			limit = 1
		case isRepeated:
			size = repeated.execution
		default:
			size /= 2
		}
	}
	return nil
}

// runNext runs the next executions as a group. After an error, nothing has changed.
func (r *repetition) runNext(ctx context.Context, count int) error {
	n := r.node
	group := &Node{
		Ingester:     n.Ingester,
		Queries:      n.Queries,
		Tables:       n.Tables,
		Transactions: n.Transactions,
		Services:     n.Services,
		Source:       n.executions(len(r.counts), count),
		Memory:       n.Memory,
		Taken:        n.Taken,
		drawn:        r.drawn,
	}
	var receipt *wire.Receipt
	err := n.Transactions.Atomically(ctx, r.session, func(ctx context.Context, _ session.Session) (err error) {
		receipt, err = group.runGroup(ctx, r.session, r.change, r.sent)
		return err
	})
	n.Taken = group.Taken
	r.drawn.endGroup(err == nil)
	if err != nil {
		group.discardAnswer()
		return err
	}

	isComplete := count == n.Source.Repeat && r.change.IsPlainInsert()
	if receipt.Duplicate && !isComplete {
		return fault.Errorf(fault.Conflict, "the statement has run before in this transaction, "+
			"and the counts of its executions are not kept; nothing was committed").
			WithHint("ROLLBACK, and run the transaction again")
	}
	if r.isRecorded(ctx) {
		r.sent = wire.Sent{}
	}
	r.total.Version = receipt.Version
	r.total.Duplicate = receipt.Duplicate
	r.total.Rows += receipt.Rows
	r.counts = append(r.counts, group.Counts...)
	if group.answer != nil {
		r.schema = group.answer.schema
		r.returned = append(r.returned, group.answer.batches...)
	}
	return nil
}

// isRecorded reports whether the table has the id of the statement, so that a second call would find it.
func (r *repetition) isRecorded(ctx context.Context) bool {
	view := r.node.Ingester.Catalog.ViewIn(ctx)
	t, err := access.Resolve(ctx, view, r.change.Written(), expr.At{}, access.Describe)
	if err != nil {
		return false
	}
	_, isRecorded := view.TableStore.CommittedBatch(t.ID, r.sent.BatchID)
	return isRecorded
}

// mayGroup reports whether executions that change different rows have the same outcome in any order.
func (r *repetition) mayGroup(ctx context.Context) bool {
	if !r.change.IsRowwise() {
		return false
	}
	view := r.node.Ingester.Catalog.ViewIn(ctx)
	t, err := access.Resolve(ctx, view, r.change.Written(), expr.At{}, access.Describe)
	return err == nil && !dependsOnOrder(view, t, r.change.Modify != nil && r.change.Modify.Set == nil)
}

// dependsOnOrder reports whether enforced foreign keys may make the order of changes to a table matter: if a chain of
// them leads back to it, or if a deletion has actions and reaches another table in two ways.
func dependsOnOrder(view *catalog.State, changed *catalog.Snapshot, deletes bool) bool {
	reached := []*catalog.Snapshot{changed}
	var hasActions, meetsTwice bool
	for i := 0; i < len(reached); i++ {
		t := reached[i]
		for child, key := range view.TableStore.ForeignKeysTo(t.Name) {
			if key.EnforcedSince == 0 {
				continue
			}
			hasActions = hasActions || key.OnDelete.ChangesRows()
			switch {
			case child.ID == changed.ID:
				return true
			case slices.ContainsFunc(reached, func(s *catalog.Snapshot) bool { return s.ID == child.ID }):
				meetsTwice = true
			default:
				reached = append(reached, child)
			}
		}
	}
	return deletes && hasActions && meetsTwice
}
