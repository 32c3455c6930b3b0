package catalog

import (
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/schema"
)

// A column gets any type if the same transaction, or the commit of a Rewrite, replaces all rows. It also gets a new
// field id, so that no reader takes the old values for values of the new type.

// ConversionHint names the statement for a change of type that cannot be instant.
func ConversionHint(table, column string, to arrow.DataType) string {
	return fmt.Sprintf("to convert each value, and round it if need be: ALTER TABLE %s ALTER %s TYPE %s USING %[2]s",
		sqlTableName(table), expr.Col(column), schema.TypeText(to))
}

// checkRewritesColumn rejects a change with wire.Widen.Rewrites if anything depends on the stored values.
func (s *State) checkRewritesColumn(t *tableState, a wire.AlterTable) error {
	i, err := t.columnIndex(t.newest.Schema, a.Widen.Column)
	if err != nil {
		return err
	}
	f := t.newest.Schema.Fields[i]
	if err := t.checkHeldColumn(s.ExpiryTime(), f.Name, "converted"); err != nil {
		return err
	}
	refuse := func(reason string) *fault.Error {
		return fault.Errorf(fault.Unsupported, "the values of column %q of table %q cannot be converted: %s",
			f.Name, t.name, reason)
	}
	policy := tablerules.PolicyOf(t.options)

	switch {
	case t.followsSource():
		return refuse("only tarn sync changes a replica").WithHint("change the column in the source")
	case s.isInForeignKey(t, f.Name):
		return refuse("a foreign key uses it").WithHint("drop the constraint, and add it again afterwards")
	case policy != nil && policy.By == f.Name:
		return refuse("the storage policy uses it").
			WithHint("tarn tier set %s auto; afterwards set the policy again", fault.ShellWord(t.name))
	case t.isPartitionedBy(f.ID) && !s.TableStore.isEmpty(t.newest):
		return refuse("the table is partitioned by it").WithHint("%s", s.rewriteHint())
	case IsHiddenField(t.lastField + 1):
		return refuse("no field ids are left")
	case t.newest.Commit.TotalRows > 0 && t.mayHaveNewKeys(Version(a.ValidatedAt)):
		return fault.Errorf(fault.Conflict, "write conflict in table %q: rows were added while column %q was converted",
			t.name, f.Name).
			WithHint("%s", s.rewriteHint())
	}
	if err := t.checkNotArchived(); err != nil {
		return err
	}
	return s.TableStore.checkNoTombstones(t)
}

func (s *State) isInForeignKey(t *tableState, column string) bool {
	for _, k := range s.TableStore.ForeignKeysTo(t.name) {
		if slices.Contains(k.Referenced, column) {
			return true
		}
	}
	return slices.ContainsFunc(t.options.ForeignKeys, func(k wire.ForeignKey) bool {
		return slices.Contains(k.Columns, column)
	})
}

func (t *tableState) isPartitionedBy(field int32) bool {
	return slices.ContainsFunc(t.partition, func(p schema.Transform) bool { return p.FieldID == field })
}

// rewriteColumn changes the type of column f in the schema next, and moves the partition and sort keys to its new id.
func (t *tableState) rewriteColumn(next *schema.Schema, f *schema.Field, to arrow.DataType) (string, error) {
	if err := tablerules.CheckType(schema.Field{Name: f.Name, Type: to}); err != nil {
		return "", err
	}
	formerID := f.ID
	detail := t.renumberColumn(f, to)
	t.revalidateChecks(f.Name, next.ID)

	sort, err := tablerules.ParseSort(next, wire.SortKeys(t.newest.Schema, t.sort))
	if err != nil {
		return "", err
	}
	if !slices.Equal(sort, t.sort) {
		t.replaceSort(sort)
	}
	if !t.isPartitionedBy(formerID) {
		return detail, nil
	}

	var texts []string
	for _, p := range t.partition {
		texts = append(texts, p.Text(t.newest.Schema))
	}
	partition, err := tablerules.ParsePartition(next, texts)
	if err != nil {
		return "", err
	}
	t.replacePartition(partition)
	return detail, nil
}

// retypedAfter returns a column that rows of an earlier schema lack because it was rewritten, or nil. The services that
// write replicas, views and feeds follow such changes themselves.
func (t *tableState) retypedAfter(schemaID int) *schema.Field {
	if schemaID == t.newest.Schema.ID || t.followsSource() || !t.traits().Allows(tablekind.AlterColumns) {
		return nil
	}
	for _, f := range t.newest.Schema.Fields {
		if mvcc.IsRefilled(t.schemas[schemaID], f) {
			return &f
		}
	}
	return nil
}
