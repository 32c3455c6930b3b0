package tablerules

import (
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// ResolveIndexes returns the table options with their column names spelled as in the schema s. It rejects index and key
// columns that do not exist, are listed twice, or have an unsupported type.
func ResolveIndexes(s *schema.Schema, o wire.TableOptions) (_ wire.TableOptions, err error) {
	o.Lookup, err = IndexedColumns(s, "lookup", o.Lookup)
	if err != nil {
		return o, err
	}
	o.Text, err = IndexedColumns(s, "text", o.Text)
	if err != nil {
		return o, err
	}

	aging := s // the schema with the storage policy's time column
	if o.Bucket != nil {
		aging = &schema.Schema{Fields: naming.ChunkFields()}
	}
	o.StoragePolicy, err = ResolvePolicy(aging, o.StoragePolicy)
	if err != nil {
		return o, err
	}
	for _, c := range o.Checks {
		if _, err := ResolveCheck(s, c); err != nil {
			return o, err
		}
	}

	key, err := IndexedColumns(s, "primary key", o.PrimaryKey)
	if o.PrimaryKey != nil {
		o.PrimaryKey = append([]string{}, key...)
	}
	if err != nil || o.SequenceBy == "" {
		return o, err
	}

	if len(o.PrimaryKey) == 0 {
		return o, fault.Errorf(fault.InvalidArgument, "sequence column %q requires a primary key", o.SequenceBy).
			WithHint("define a primary key; before dropping a primary key: ALTER TABLE … RESET (sequence_by)")
	}
	sequence, err := IndexedColumns(s, "sequence", []string{o.SequenceBy})
	if err != nil {
		return o, err
	}
	o.SequenceBy = sequence[0]
	return o, nil
}

// IndexedColumns returns the columns of an option as s spells them; see CheckIndexed.
func IndexedColumns(s *schema.Schema, option string, names []string) ([]string, error) {
	var out []string
	for _, name := range names {
		i := s.Index(name)
		if i < 0 {
			name = strings.Trim(strings.TrimSpace(name), `"`)
			i = s.Index(name)
		}
		if i < 0 {
			return nil, NoColumn(s, option, name)
		}
		f := s.Fields[i]
		if slices.Contains(out, f.Name) {
			return nil, fault.Errorf(fault.InvalidArgument, "%s: column %q is listed twice", option, f.Name)
		}
		if err := CheckIndexed(option, f); err != nil {
			return nil, err
		}
		out = append(out, f.Name)
	}
	return out, nil
}

// CheckIndexed rejects a column whose type does not suit an option: "lookup", "text", "sequence" or "primary key".
func CheckIndexed(option string, f schema.Field) error {
	switch typ := schema.TypeText(f.Type); {
	case option == "text" && f.Type.ID() != arrow.STRING:
		return fault.Errorf(fault.InvalidArgument, "column %q cannot have a text index: it is %s, not VARCHAR",
			f.Name, typ)
	case option == "lookup" && !index.Bounded(f.Type):
		return fault.Errorf(fault.InvalidArgument,
			"column %q cannot be a lookup key: values of type %s have no order in storage", f.Name, typ)
	case option == "sequence" && !index.IsOrdinal(f.Type):
		return fault.Errorf(fault.InvalidArgument, "column %q cannot be the sequence column: type %s is not supported",
			f.Name, typ).
			WithHint("use a date, time or timestamp type, or an integer type that fits BIGINT")
	case option == "primary key" && !index.Bounded(f.Type):
		return fault.Errorf(fault.InvalidArgument,
			"column %q cannot be in the primary key: values of type %s have no order in storage", f.Name, typ)
	case option == "lookup" && f.Type.ID() == arrow.BOOL:
		return fault.Errorf(fault.InvalidArgument, "column %q cannot be a lookup key: a BOOLEAN has only two values",
			f.Name)
	}
	return nil
}

// RenameIndexed renames a column in a table's options: indexes, constraints and storage policy. If to is "", the column
// is removed.
func RenameIndexed(o wire.TableOptions, from, to string) wire.TableOptions {
	rename := func(names []string) []string {
		var out []string
		for _, n := range names {
			switch {
			case n != from:
				out = append(out, n)
			case to != "":
				out = append(out, to)
			}
		}
		return out
	}
	o.Lookup = rename(o.Lookup)
	o.Text = rename(o.Text)
	o.Noncanonical = rename(o.Noncanonical)
	newName := func(name string) string {
		if name == from {
			return to
		}
		return name
	}
	o.Checks = RenameChecked(o.Checks, newName)
	o.Indexes = RenameIndexKeys(o.Indexes, newName)
	o.ForeignKeys = renameReferencing(o.ForeignKeys, newName)
	if o.PrimaryKey != nil {
		o.PrimaryKey = append([]string{}, rename(o.PrimaryKey)...)
	}
	if o.SequenceBy == from {
		o.SequenceBy = to
	}
	if p := PolicyOf(o); p != nil && p.By == from {
		renamed := *p
		renamed.By = to
		o.StoragePolicy = renamed.String()
	}
	return o
}
