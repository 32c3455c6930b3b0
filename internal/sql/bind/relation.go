package bind

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/naming"
)

// Source is a table, subquery or function in a FROM clause. Its address identifies it, because names may repeat.
type Source struct {
	Schema string // "": no schema may qualify the name
	Name   string // "": a subquery without an alias
}

// Column is a column of a source or of a query's result.
type Column[V any] struct {
	Source *Source // nil in a result
	Name   string
	Value  V

	IsUnnamed bool // DuckDB derives the name from an expression, or adds a suffix. Name is only a guess.
	IsGap     bool // it stands for any number of unknown columns

	visibility visibility
}

// visibility says which names find a column. Only USING and NATURAL restrict it.
type visibility uint8

const (
	anyName visibility = iota
	qualifiedName
	unqualifiedName
)

// IsMerged reports whether USING or NATURAL has merged the column into another one, so that it needs a qualifier.
func (c *Column[V]) IsMerged() bool { return c.visibility == qualifiedName }

// answersTo reports whether a qualifier, which may be empty, includes the column.
func (c *Column[V]) answersTo(qualifier []string) bool {
	switch {
	case len(qualifier) == 0:
		return !c.IsMerged()
	case c.Source == nil || c.visibility == unqualifiedName:
		return false
	case len(qualifier) == 1:
		return ident.Equal(c.Source.Name, qualifier[0])
	case len(qualifier) == 2 && c.Source.Schema != "":
		return ident.Equal(naming.JoinName(c.Source.Schema, c.Source.Name), naming.JoinName(qualifier[0], qualifier[1]))
	}
	return false
}

// Relation has the columns of some FROM items or of a query's result, in the order of *. Its methods return copies.
type Relation[V any] []Column[V]

// Unknown returns a relation whose columns are all unknown.
func Unknown[V any]() Relation[V] { return Relation[V]{{IsGap: true}} }

// HasGap reports whether some columns are unknown.
func (r Relation[V]) HasGap() bool { return len(r.Placed()) < len(r) }

// Placed returns the columns before the first gap, whose positions are known. They are not copied.
func (r Relation[V]) Placed() Relation[V] {
	for i := range r {
		if r[i].IsGap {
			return r[:i:i]
		}
	}
	return r
}

// HasSource reports whether a source has the name.
func (r Relation[V]) HasSource(name string) bool {
	for i := range r {
		if source := r[i].Source; source != nil && ident.Equal(source.Name, name) {
			return true
		}
	}
	return false
}

// Star returns the result of *, or of a qualified star such as t.*. It is empty if no source has that name.
func (r Relation[V]) Star(qualifier ...string) (result Relation[V]) {
	for _, c := range r {
		if c.answersTo(qualifier) {
			c.Source = nil
			c.visibility = anyName
			result = append(result, c)
		}
	}
	return result
}

// As returns a result as the columns of a source.
func (r Relation[V]) As(source Source) Relation[V] {
	r = slices.Clone(r)
	for i := range r {
		r[i].Source = &source
	}
	return r
}

// Map returns the columns with other values.
func (r Relation[V]) Map(f func(V) V) Relation[V] {
	r = slices.Clone(r)
	for i := range r {
		r[i].Value = f(r[i].Value)
	}
	return r
}

// Rename returns a result under the names that a subquery has for it: names replace the first ones, and DuckDB adds a
// suffix to each name that repeats.
func (r Relation[V]) Rename(names ...string) Relation[V] {
	if placed := r.Placed(); r.HasGap() && len(names) > len(placed) { // the names may reach any later column
		r = slices.Concat(placed, make(Relation[V], len(names)-len(placed)), Unknown[V]())
	}
	r = slices.Clone(r)
	for i := range min(len(r), len(names)) {
		r[i].Name = names[i]
		r[i].IsUnnamed = false
	}

	isTaken := make(map[string]bool, len(r))
	hasSuffixes := false
	for i, c := range r {
		name := ident.Fold(c.Name)
		isRepeated := name != "" && isTaken[name]
		hasSuffixes = hasSuffixes || isRepeated
		_, mayBeTaken := cutSuffix(name) // a, a, a_1
		r[i].IsUnnamed = c.IsUnnamed || isRepeated || (hasSuffixes && mayBeTaken)
		isTaken[name] = true
	}
	return r
}

// cutSuffix removes the suffix that DuckDB may have added to a repeated name.
func cutSuffix(name string) (before string, found bool) {
	return strings.CutSuffix(strings.TrimRight(name, "0123456789"), "_")
}
