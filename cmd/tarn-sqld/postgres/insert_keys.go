package postgres

import (
	"bytes"
	"context"
	"hash/maphash"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// knownKeys proves that primary keys are new, without a call to the node. It knows all keys of a small table. In a
// large table, a key is new if one of its integers or times exceeds all others in that column. A key that another
// transaction adds meanwhile is a conflict at the commit, as for any INSERT.
type knownKeys struct {
	table  string
	fields []schema.Field
	places []int // of the fields in a buffer; -1: a sequence fills it
	order  index.Order

	maxima     [][]byte            // for each field, as index.AppendKey encodes it; nil: unknown
	hashes     map[uint64]struct{} // a collision only sends a statement to the node
	isComplete bool                // hashes has the table's keys, and not only the added ones
}

const (
	maxKnownKeys     = 1 << 20
	knownKeyBytes    = 40
	keysPerStatement = 8192 // reading them costs less than an INSERT on the node
)

var keySeed = maphash.MakeSeed()

func newKnownKeys(table wire.TableInfo, buffered *schema.Schema) *knownKeys {
	k := &knownKeys{table: table.Name, hashes: map[uint64]struct{}{}}
	all := table.Schema.Schema()
	var by []schema.SortKey
	for _, name := range table.Options.PrimaryKey {
		f := all.Fields[all.Index(name)]
		k.fields = append(k.fields, f)
		k.places = append(k.places, buffered.Index(name))
		by = append(by, schema.SortKey{FieldID: f.ID})
	}
	k.order = index.NewOrder(&schema.Schema{Fields: k.fields}, by)
	return k
}

// count returns the number of keys in memory. k may be nil.
func (k *knownKeys) count() int {
	if k == nil {
		return 0
	}
	return len(k.hashes)
}

// isGenerated reports whether a sequence supplies a part of the key.
func (k *knownKeys) isGenerated() bool { return slices.Contains(k.places, -1) }

// sequenceHasPassed reports whether the run's own rows have raised the maximum of a generated column. Its sequence is
// then past all values that were ever inserted explicitly.
func (k *knownKeys) sequenceHasPassed(before [][]byte) bool {
	i := slices.Index(k.places, -1)
	return before != nil && bytes.Compare(k.maxima[i], before[i]) > 0
}

// sequenceMayCycle reports whether the generated column could get an earlier value again.
func (k *knownKeys) sequenceMayCycle(ctx context.Context, node *rpc.Client) bool {
	d, err := sql.ParseDefault(k.fields[slices.Index(k.places, -1)].Default.SQL)
	if err != nil {
		return true
	}
	found, err := node.Find(ctx, d.Sequence)
	return err != nil || slices.ContainsFunc(found.Sequences, func(q wire.SequenceInfo) bool { return q.Cycle })
}

func (k *knownKeys) readMaxima(ctx context.Context, node *rpc.Client) error {
	k.maxima = make([][]byte, len(k.fields))
	for i, f := range k.fields {
		if !index.IsOrdinal(f.Type) {
			continue
		}
		item := syntax.NewItem(syntax.NewCall("max", keyColumn(f)), "")
		err := k.scan(ctx, node, []*syntax.SelectItem{item}, k.fields[i:], func(columns []arrow.Array, row int) {
			k.maxima[i] = index.AppendKey(nil, columns[0], row) // the run has inserted rows, so it is not null
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (k *knownKeys) readAll(ctx context.Context, node *rpc.Client) error {
	var items []*syntax.SelectItem
	for _, f := range k.fields {
		items = append(items, syntax.NewItem(keyColumn(f), ""))
	}
	k.isComplete = true
	return k.scan(ctx, node, items, k.fields, func(key []arrow.Array, row int) { k.add(key, row) })
}

func keyColumn(f schema.Field) syntax.Expr {
	return &syntax.ColumnRef{Path: syntax.Path{syntax.QuotedIdent(f.Name)}}
}

// scan calls visit for each row of a query of the table, with the types of fields.
func (k *knownKeys) scan(
	ctx context.Context, node *rpc.Client, items []*syntax.SelectItem, fields []schema.Field,
	visit func(columns []arrow.Array, row int),
) error {
	from := []syntax.FromItem{syntax.NewTable(wire.SplitName(k.table))}
	query, err := sql.Parse(syntax.Format(syntax.NewQuery(&syntax.Select{Items: items, From: from})))
	if err != nil {
		return err
	}
	for batch, err := range node.Scan(ctx, query) {
		if err != nil {
			return err
		}
		columns := make([]arrow.Array, len(items))
		for i := range columns {
			columns[i], err = convert.Load.Array(memory.DefaultAllocator, batch.Column(i), fields[i].Type)
			if err != nil {
				return err
			}
		}
		for row := range int(batch.NumRows()) {
			visit(columns, row)
		}
	}
	return nil
}

// addNew adds the keys in a buffer's columns, and reports whether all are certainly new.
func (k *knownKeys) addNew(buffered []arrow.Array) bool {
	var key []arrow.Array
	for _, place := range k.places {
		key = append(key, buffered[place])
	}
	for row := range key[0].Len() {
		mayBeInTable := !k.isComplete && !k.exceedsMaximum(key, row)
		if mayBeInTable || k.count() >= maxKnownKeys || !k.add(key, row) {
			return false
		}
	}
	return true
}

func (k *knownKeys) exceedsMaximum(key []arrow.Array, row int) bool {
	for i, maximum := range k.maxima {
		if maximum != nil && bytes.Compare(index.AppendKey(nil, key[i], row), maximum) > 0 {
			return true
		}
	}
	return false
}

func (k *knownKeys) add(key []arrow.Array, row int) (isNew bool) {
	before := len(k.hashes)
	k.hashes[maphash.Bytes(keySeed, k.order.AppendKey(nil, key, row))] = struct{}{}
	return len(k.hashes) > before
}
