package transcode

import (
	"cmp"
	"errors"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/twmb/avro"
)

// Avro resolves a writer's schema against a reader's schema. Here the reader is the table, with the aliases of all
// versions of the writer's subject, and the defaults of the newest version:
//
//	version 1   {email}
//	version 2   {mail aliases [email], country default "DE"}
//	table       (email, country)
//
// Both email and mail go to the column email, and a record of version 1 gets the country DE.

// Target is a column, or a field of a nested column. For a list or a map, it describes the element type.
type Target struct {
	Name       string
	Members    map[string]*Target // by lower-case name
	HasDefault bool               // a missing value comes from the column's default or the record's key, not from Avro
}

// Member returns a member of t, or nil. t may be nil.
func (t *Target) Member(name string) *Target {
	if t == nil {
		return nil
	}
	return t.Members[ident.Fold(name)]
}

// id returns a text that is equal for all names of a member.
func (t *Target) id(name string) string {
	if m := t.Member(name); m != nil {
		name = m.Name
	}
	return ident.Fold(name)
}

// NewTarget returns the target for a column or field of type t.
func NewTarget(name string, t arrow.DataType) *Target {
	switch t := t.(type) {
	case *arrow.MapType:
		return NewTarget(name, t.ItemType())
	case *arrow.ListType:
		return NewTarget(name, t.Elem())
	case *arrow.StructType:
		members := map[string]*Target{}
		for _, f := range t.Fields() {
			members[ident.Fold(f.Name)] = NewTarget(f.Name, f.Type)
		}
		return &Target{Name: name, Members: members}
	}
	return &Target{Name: name}
}

// AvroHistory has the record types of a subject, by full name and by alias.
type AvroHistory map[string]*recordHistory

// recordHistory is a record type in all versions of a subject. The zero value has no versions.
type recordHistory struct {
	aliases map[string][]string // of fields, in both directions
	newest  []avro.SchemaField
	current map[string]bool // the names in newest
}

// Add adds the next version of the subject.
func (h AvroHistory) Add(version *avro.Schema, isNewest bool) { h.add(version.Root(), isNewest) }

// add adds the record types that n defines.
func (h AvroHistory) add(n *avro.SchemaNode, isNewest bool) {
	if n == nil {
		return
	}
	h.add(cmp.Or(n.Items, n.Values), isNewest)
	for i := range n.Branches {
		h.add(&n.Branches[i], isNewest)
	}
	for i := range n.Fields {
		h.add(&n.Fields[i].Type, isNewest)
	}
	if len(n.Fields) > 0 {
		h.recordOf(n).add(n.Fields, isNewest)
	}
}

// recordOf returns the history of a record type, and adds it if necessary.
func (h AvroHistory) recordOf(n *avro.SchemaNode) (r *recordHistory) {
	names := append([]string{n.Name}, n.Aliases...)
	for _, name := range names {
		r = cmp.Or(r, h[qualify(n.Namespace, name)])
	}
	r = cmp.Or(r, &recordHistory{aliases: map[string][]string{}, current: map[string]bool{}})
	for _, name := range names {
		h[qualify(n.Namespace, name)] = r
	}
	return r
}

func (r *recordHistory) add(fields []avro.SchemaField, isNewest bool) {
	for _, f := range fields {
		for _, alias := range f.Aliases {
			if !slices.Contains(r.aliases[alias], f.Name) {
				r.aliases[alias] = append(r.aliases[alias], f.Name)
				r.aliases[f.Name] = append(r.aliases[f.Name], alias)
			}
		}
		if isNewest {
			r.newest = fields
			r.current[f.Name] = true
		}
	}
}

// names returns all names that a field has had or will have, beginning with its own.
func (r *recordHistory) names(f *avro.SchemaField) (names []string) {
	seen := map[string]bool{}
	for next := append([]string{f.Name}, f.Aliases...); len(next) > 0; next = next[1:] {
		if name := next[0]; !seen[name] {
			seen[name] = true
			names = append(names, name)
			next = append(next, r.aliases[name]...)
		}
	}
	return names
}

// choose returns the name under which a field with some names is written: that of its column, or else its newest name,
// so that all versions add the same column. It avoids the names of other fields.
func (r *recordHistory) choose(names []string, into *Target, isTaken func(string) bool) string {
	chosen := names[0]
	if into.Member(chosen) != nil {
		return chosen
	}
	for _, name := range names[1:] {
		switch m := into.Member(name); {
		case isTaken(name):
		case m != nil:
			return m.Name
		case r.current[name] && !r.current[chosen]:
			chosen = name
		}
	}
	return chosen
}

// resolvedField is a field of a record, with the name for its target.
type resolvedField struct {
	*avro.SchemaField
	name      string
	isMissing bool // the writer lacks it, so it has its default
}

// maxResolvedNames limits the work for a schema, because a named type is compiled again for each target.
const maxResolvedNames = 500_000

// resolve returns the fields of a writer's record, followed by the missing fields that have a column and a default.
func (c *avroCompiler) resolve(n *avro.SchemaNode, into *Target) (fields []resolvedField, _ error) {
	r := cmp.Or(c.History[qualify(n.Namespace, n.Name)], &recordHistory{})
	taken := map[string]bool{}
	isTaken := func(name string) bool { return taken[into.id(name)] }
	for _, f := range n.Fields {
		taken[into.id(f.Name)] = true
	}

	for i, f := range slices.Concat(n.Fields, r.newest) {
		names := r.names(&f)
		*c.resolved += len(names)
		if *c.resolved > maxResolvedNames {
			return nil, errors.New("the Avro schema has too many fields and aliases")
		}
		name := r.choose(names, into, isTaken)
		column := into.Member(name)
		isWritten := i < len(n.Fields)
		suppliesDefault := column != nil && !column.HasDefault && f.Default != nil
		switch {
		case isWritten:
			fields = append(fields, resolvedField{&n.Fields[i], c.icebergName(&f, name), false})
		case suppliesDefault && !slices.ContainsFunc(names, isTaken):
			fields = append(fields, resolvedField{&f, column.Name, true})
		default:
			continue
		}
		taken[into.id(name)] = true
	}
	return fields, nil
}

// field compiles a field of a record.
func (c *avroCompiler) field(f resolvedField, namespace string, into *Target) (*avroType, error) {
	if !f.isMissing {
		return c.compile(&f.Type, namespace, into)
	}

	// The library encodes the default of an omitted field, which is then read like any other value.
	wrapper, err := (&avro.SchemaNode{
		Type:   "record",
		Name:   "tarn.Default",
		Fields: []avro.SchemaField{*f.SchemaField},
	}).Schema()
	if err != nil {
		return nil, err
	}
	data, err := wrapper.Encode(map[string]any{})
	if err != nil {
		return nil, err
	}
	t, err := c.forOtherSchema().compile(&wrapper.Root().Fields[0].Type, "", into)
	if err != nil {
		return nil, err
	}
	return &avroType{t.Shape, func(w *Writer, _ *avroInput) error { return t.write(w, &avroInput{rest: data}) }}, nil
}
