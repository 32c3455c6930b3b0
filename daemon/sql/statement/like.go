package statement

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
)

// expandLike returns the definition of a new table with the columns and constraints that its LIKE clauses copy.
func (n *Node) expandLike(ctx context.Context, c *sql.Create) (wire.CreateTable, error) {
	t := c.Table
	for _, like := range slices.Backward(c.Like) { // so that the earlier positions stay valid
		view, err := n.Ingester.Catalog.Read(ctx)
		if err != nil {
			return t, err
		}
		source, err := access.Resolve(ctx, view, like.Table, expr.At{}, access.Describe)
		if err != nil {
			return t, err
		}
		if a := access.Of(ctx, view, source); !a.Has(wire.Select) {
			return t, a.Lacks(source.Name, wire.Select, "")
		}

		copied := view.SequenceStore.DescribeDefaults(copiedColumns(source, like))
		t.Fields = slices.Insert(slices.Clone(t.Fields), like.Position, copied...)
		if err := copyConstraints(&t.Options, view.AsDeclared(source.Options), like); err != nil {
			return t, err
		}
	}
	return t, nil
}

func copiedColumns(source *catalog.Snapshot, like sql.Like) (fields []schema.Field) {
	for _, f := range source.Schema.Fields {
		if !like.Comments {
			f.Doc = ""
		}
		isIdentity := f.Default.Identity != ""
		if (isIdentity && !like.Identity) || (!isIdentity && !like.Defaults) {
			f.Default = schema.Default{}
		}
		fields = append(fields, f)
	}
	return fields
}

// copyConstraints copies checks with their names and indexes without, as PostgreSQL does, and never foreign keys.
func copyConstraints(to *wire.TableOptions, from wire.TableOptions, like sql.Like) error {
	if like.Constraints {
		to.Checks = slices.Concat(from.Checks, to.Checks)
	}
	if !like.Indexes {
		return nil
	}

	for _, i := range from.Indexes {
		i.Name = ""
		to.Indexes = append(slices.Clip(to.Indexes), i)
	}
	to.Lookup = slices.Concat(from.Lookup, to.Lookup)
	to.Text = slices.Concat(from.Text, to.Text)
	if len(from.PrimaryKey) == 0 {
		return nil
	}
	if len(to.PrimaryKey) > 0 {
		return fault.Errorf(fault.InvalidArgument, "a table can have only one primary key").
			WithState(fault.InvalidDefinition).
			WithHint("LIKE %s … EXCLUDING INDEXES", sql.FormatTableName(like.Table))
	}
	to.PrimaryKey = from.PrimaryKey
	return nil
}
