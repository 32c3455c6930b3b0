package statement

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// changeSequences runs CREATE, ALTER or DROP SEQUENCE. It is a transaction, so that a retry does not look the names up
// again.
func (n *Node) changeSequences(ctx context.Context, sess session.Session, s *sql.Sequence) error {
	return n.Transactions.Atomically(ctx, sess, func(ctx context.Context, sess session.Session) error {
		for _, name := range s.Names {
			if err := n.changeSequence(ctx, sess, s, name); err != nil {
				return err
			}
		}
		return nil
	})
}

func (n *Node) changeSequence(ctx context.Context, sess session.Session, s *sql.Sequence, name string) error {
	if err := access.Authorize(ctx, cmp.Or(s.RenameTo, name), access.Alter); err != nil {
		return err
	}
	if s.Verb == "CREATE" {
		return n.createSequence(ctx, sess, s, name)
	}

	q, err := access.Sequence(ctx, n.Ingester.Catalog.ViewIn(ctx), name)
	switch {
	case s.Optional && fault.IsCode(err, fault.TableNotFound):
		return nil
	case err != nil:
		return err
	case s.Verb == "DROP":
		_, err := n.propose(ctx, sess, catalog.Command{Change: &catalog.DropSequence{ID: q.ID, Cascade: s.Cascade}})
		return err
	}
	return n.alterSequence(ctx, sess, catalog.AlterSequence{
		ID:       q.ID,
		RenameTo: s.RenameTo,
		Options:  s.Options,
		OwnedBy:  (*catalog.OwnedBy)(s.OwnedBy),
	})
}

func (n *Node) createSequence(ctx context.Context, sess session.Session, s *sql.Sequence, name string) error {
	if err := n.Tables.CheckRoom(ctx, name, catalog.SequenceBytes); err != nil {
		return err
	}
	_, err := n.propose(ctx, sess, catalog.Command{Change: &catalog.CreateSequence{
		ID:          rand.Text(),
		Name:        name,
		IfNotExists: s.Optional,
		Options:     s.Options,
		OwnedBy:     (*catalog.OwnedBy)(s.OwnedBy),
	}})
	return err
}

func (n *Node) alterSequence(ctx context.Context, sess session.Session, alter catalog.AlterSequence) error {
	cmd, err := n.Ingester.Catalog.AlterSequence(ctx, alter)
	if err != nil {
		return err
	}
	_, err = n.propose(ctx, sess, cmd)
	return err
}

// alterIdentity changes the sequence of an identity column.
func (n *Node) alterIdentity(
	ctx context.Context, sess session.Session, t *catalog.Snapshot, column string, o schema.SequenceOptions,
) error {
	fields, err := targetColumns(t, []string{column}, 1)
	if err != nil {
		return err
	}
	if fields[0].Default.Identity == "" {
		return fault.Errorf(fault.InvalidArgument, "column %q is not an identity column", column).
			WithState(fault.NotInPrerequisiteState).WithHint("ALTER SEQUENCE changes the sequence of a serial column")
	}
	return n.alterSequence(ctx, sess, catalog.AlterSequence{ID: fields[0].Default.Sequence, Options: o})
}

// bindSequence is bindDefault for a serial or identity column, and for a default that was copied from another column.
func (n *Node) bindSequence(ctx context.Context, d schema.Default) (schema.Default, error) {
	view, err := n.Ingester.Catalog.Read(ctx)
	if err != nil {
		return schema.Default{}, err
	}
	bound := schema.Default{SQL: schema.DefaultNextval, Sequence: d.Sequence, Identity: d.Identity}
	switch {
	case d.Identity != "" && d.Identity != schema.GeneratedAlways && d.Identity != schema.GeneratedByDefault:
		return schema.Default{}, fault.Errorf(fault.InvalidArgument, "GENERATED %.20q is unknown", d.Identity)
	case d.Identity == "" && d.Options == nil:
		return bound, access.CheckSequence(ctx, view, d.Sequence, wire.Usage)
	}
	bound.Sequence = rand.Text()
	bound.Options = cmp.Or(d.Options, &schema.SequenceOptions{})
	return bound, nil
}

// withNextval returns a column as if its default were a sequence, which the caller must be allowed to use.
func (n *Node) withNextval(ctx context.Context, f schema.Field, sequence string) (schema.Field, error) {
	view, err := n.Ingester.Catalog.Read(ctx)
	if err != nil {
		return f, err
	}
	q, err := access.Sequence(ctx, view, sequence)
	if err != nil {
		return f, err
	}
	f.Default = schema.Default{SQL: schema.DefaultNextval, Sequence: q.ID}
	return f, access.CheckSequence(ctx, view, q.ID, wire.Usage)
}

// defaults returns a column's default for some rows.
func (n *Node) defaults(ctx context.Context, f schema.Field, rows int) (arrow.Array, error) {
	next := func(id string, count int) ([]int64, error) {
		if n.DryRun {
			return convert.Placeholders(id, count)
		}
		values, err := n.nextValues(ctx, id, count)
		if len(values) > 0 && n.mayReveal(ctx, f) {
			n.Taken.Add(id, values[len(values)-1])
		}
		return values, err
	}
	return convert.Sequences(next).Defaults(mem, f, rows, n.now)
}

// drawnValues has the values that the groups of a repeated statement have taken from each sequence, by its id. Those of
// a group that is rolled back serve the next one, so that only a failed execution leaves a gap.
type drawnValues map[string]drawnQueue

type drawnQueue struct {
	values []int64
	used   int // by the current group
}

func (d drawnValues) endGroup(hasSucceeded bool) {
	for id, q := range d {
		if hasSucceeded {
			q.values = q.values[q.used:]
		}
		d[id] = drawnQueue{values: q.values}
	}
}

func (n *Node) nextValues(ctx context.Context, id string, count int) ([]int64, error) {
	if n.drawn == nil {
		return n.Ingester.Catalog.NextValues(ctx, id, count)
	}
	q := n.drawn[id]
	if missing := q.used + count - len(q.values); missing > 0 {
		more, err := n.Ingester.Catalog.NextValues(ctx, id, missing)
		if err != nil {
			return nil, err
		}
		q.values = append(q.values, more...)
	}
	n.drawn[id] = drawnQueue{values: q.values, used: q.used + count}
	return q.values[q.used:][:count], nil
}

// mayReveal reports whether currval may return the values of a column's sequence.
func (n *Node) mayReveal(ctx context.Context, f schema.Field) bool {
	return !n.access.IsMasked(f.ID) ||
		access.CheckSequence(ctx, n.Ingester.Catalog.ViewIn(ctx), f.Default.Sequence, wire.Usage) == nil
}

// nextvals returns the next values of a sequence, assigned to a column.
func (n *Node) nextvals(ctx context.Context, f schema.Field, sequence string, rows int) (arrow.Array, error) {
	f, err := n.withNextval(ctx, f, sequence)
	if err != nil {
		return nil, err
	}
	return n.defaults(ctx, f, rows)
}

// identityValue returns the value that a column gets if a statement assigns e, which is nil for a column of a query.
func identityValue(f schema.Field, e syntax.Expr, overriding syntax.Overriding) (syntax.Expr, error) {
	switch {
	case f.Default.Identity == "" || overriding == syntax.OverridingSystem:
	case overriding == syntax.OverridingUser:
		return &syntax.Default{}, nil
	case f.Default.Identity == schema.GeneratedAlways && !sql.IsDefault(e):
		return nil, fault.Errorf(fault.InvalidArgument,
			"column %q can only be set to DEFAULT, because it is GENERATED ALWAYS AS IDENTITY", f.Name).
			WithState(fault.GeneratedAlways).WithHint("INSERT accepts a value with OVERRIDING SYSTEM VALUE")
	}
	return e, nil
}

// generatedColumns returns, by position, the target columns of INSERT … SELECT whose values come from a sequence
// instead of the query. Each has that sequence as its default. The other columns have none.
func (n *Node) generatedColumns(ctx context.Context, i *sql.Insert, targets []schema.Field) ([]schema.Field, error) {
	generated := make([]schema.Field, len(targets))
	for _, call := range i.Nextvals {
		f, err := n.withNextval(ctx, targets[call.Position], call.Sequence)
		if err != nil {
			return nil, err
		}
		generated[call.Position] = f
	}
	for position, f := range targets {
		e, err := identityValue(f, nil, i.Overriding)
		if err != nil {
			return nil, err
		}
		if sql.IsDefault(e) {
			generated[position] = f
		}
	}
	return generated, nil
}

// withGenerated fills the generatedColumns of rows, which have the target columns.
func (n *Node) withGenerated(
	ctx context.Context, generated []schema.Field, rows arrow.RecordBatch,
) (_ arrow.RecordBatch, err error) {
	columns := slices.Clone(rows.Columns())
	for position, f := range generated {
		if !f.HasSequence() {
			continue
		}
		columns[position], err = n.defaults(ctx, f, int(rows.NumRows()))
		if err != nil {
			return nil, err
		}
	}
	return array.NewRecordBatch(rows.Schema(), columns, rows.NumRows()), nil
}
