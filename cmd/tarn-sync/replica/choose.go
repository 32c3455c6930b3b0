package replica

import (
	"cmp"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/internal/replication"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// lakeName returns the lake's name for SCHEMA.TABLE. With the schema shop, public.orders and shop.orders become
// shop.orders, and sales.orders becomes shop.sales_orders. For MySQL, the URL's database is like public.
func (r *Replication) lakeName(source string) string {
	from, name, _ := strings.Cut(source, ".")
	if from != "public" && from != r.Config.Into &&
		!(strings.HasPrefix(r.Config.Source, "mysql:") &&
			strings.HasSuffix(withoutPassword(r.Config.Source), "/"+from)) {
		name = from + "_" + name
	}
	return naming.JoinName(r.Config.Into, plainName(name))
}

// choose returns a definition with the user's choices of columns, or the reason why the table cannot be replicated. It
// also omits the columns that the table inherits as excluded.
func (r *Replication) choose(t cdc.Table, inherited ...exclusion) (cdc.Table, error) {
	omitted, mustOmit := replication.ColumnPatterns(r.Config.ExcludeColumns, t.Name)
	texts, _ := replication.ColumnPatterns(r.Config.TextColumns, t.Name)
	zeroDates, _ := replication.ColumnPatterns(r.Config.NullZeroDates, t.Name)
	t.Columns = slices.Clone(t.Columns)
	err := t.Problem()
	for i := range t.Columns {
		c := &t.Columns[i]
		matches := func(pattern string) bool { return replication.Matches(pattern, c.Name) }
		typ, invalid := schema.ParseType(c.Type)
		if invalid != nil {
			return t, fault.Errorf(fault.Unsupported, "column %q of %s: %w", c.Name, t.Name, invalid)
		}
		c.IsOmitted = slices.ContainsFunc(omitted, matches) ||
			slices.ContainsFunc(inherited, func(excludes exclusion) bool { return excludes(t, i) })
		c.IsText = typ.ID() != arrow.STRING &&
			(slices.ContainsFunc(texts, matches) ||
				(t.IsKey(*c) && (!schema.HasOrder(typ) || arrow.IsFloating(typ.ID()))))
		hasDate := typ.ID() == arrow.DATE32 || typ.ID() == arrow.TIMESTAMP
		c.NullsZeroDates = hasDate && !c.IsText && !t.IsKey(*c) && slices.ContainsFunc(zeroDates, matches)
		if c.IsOmitted && t.IsKey(*c) {
			err = cmp.Or(
				err, excludeError("column %q of %s cannot be excluded, because it is part of the key", c.Name, t.Name),
			)
		}
	}

	for _, name := range mustOmit { // otherwise a renamed column would reach the lake
		if !slices.ContainsFunc(t.Columns, func(c cdc.Column) bool { return c.Name == name }) {
			err = cmp.Or(err, excludeError("%s has no column %q to exclude; it may have been renamed", t.Name, name))
		}
	}
	stored := schema.Schema{Fields: layoutOf(t).fields}
	for i := range stored.Fields {
		stored.Fields[i].ID = int32(i + 1)
	}
	if invalid := stored.Validate(); invalid != nil {
		err = cmp.Or(err, excludeError("%s: %v", t.Name, invalid))
	}
	return t, err
}

func hasSameIDs(a, b cdc.Table) bool { return a.ID != "" && a.ID == b.ID }

func excludeError(format string, args ...any) error {
	return fault.Errorf(fault.InvalidArgument, format, args...).
		WithHint("change --exclude-columns or --exclude-tables; --recopy TABLE lifts earlier exclusions")
}

func hasSameColumns(a, b cdc.Table) bool {
	return jsonText(a.Columns) == jsonText(b.Columns) && slices.Equal(a.Key, b.Key)
}

// layout has the columns of a table that the lake stores.
type layout struct {
	fields  []schema.Field
	columns []cdc.Column // for each field
	cells   []int        // for each field, its index in a cdc.Row
	key     []int        // indexes into fields
}

// layoutOf takes a result of choose.
func layoutOf(t cdc.Table) (l layout) {
	for i, c := range t.Columns {
		if c.IsOmitted {
			continue
		}
		f := schema.Field{Name: c.Name, Type: arrow.BinaryTypes.String, Nullable: !t.IsKey(c)}
		if !c.IsText {
			f.Type, _ = schema.ParseType(c.Type) // choose has checked it
		}
		l.fields = append(l.fields, f)
		l.columns = append(l.columns, c)
		l.cells = append(l.cells, i)
	}
	for _, id := range t.Key {
		l.key = append(l.key, l.index(id))
	}
	return l
}

// index returns the field of a column id, or -1.
func (l layout) index(id int) int {
	return slices.IndexFunc(l.columns, func(c cdc.Column) bool { return c.ID == id })
}

// only returns the layout of some fields, without a key.
func (l layout) only(fields []int) (some layout) {
	for _, i := range fields {
		some.fields = append(some.fields, l.fields[i])
		some.columns = append(some.columns, l.columns[i])
		some.cells = append(some.cells, l.cells[i])
	}
	return some
}

// identity returns the layout of the key, or of all columns if there is no key.
func (l layout) identity() layout {
	if len(l.key) == 0 {
		return l
	}
	return l.only(l.key)
}

func (l layout) names() []string { return (&schema.Schema{Fields: l.fields}).Names() }

func (l layout) keyNames() []string { return l.only(l.key).names() }
