package bind

import (
	"iter"
	"slices"
	"strings"
	"unicode"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Scope has the names that an expression can use. It is nil outside all queries.
//
// Its lookups differ in their answer to doubt. Resolve returns no column, for a caller that acts on one. Candidates
// returns all, for a caller that must miss none. Visible ignores doubt, for a caller that assumes a valid statement.
type Scope[V any] struct {
	Select  *syntax.Select // nil for a part of a FROM clause
	On      syntax.Expr    // the condition, in the scope of a join that has one
	Columns Relation[V]    // of the FROM clause
	Results Relation[V]    // of the select items that are bound so far
	Outer   *Scope[V]      // of the enclosing query, or of the FROM items to the left

	items      []*syntax.SelectItem // of the select list, whose aliases are names too
	isJoinSide bool                 // Outer has the earlier items of the same FROM clause
}

// IsEmpty reports whether no column is visible.
func (s *Scope[V]) IsEmpty() bool { return s == nil || (len(s.Columns) == 0 && s.Outer.IsEmpty()) }

// Find returns the position of the only column that a name, with its qualifiers, means. It is -1 if there is none;
// exists then says whether the name is ambiguous or doubtful. A gap in another source causes no doubt, because DuckDB
// rejects an ambiguous name.
func (r Relation[V]) Find(path ...string) (position int, exists bool) {
	qualifier, name := path[:len(path)-1], path[len(path)-1]
	position = -1
	var gap *Column[V]
	for i := range r {
		switch c := &r[i]; {
		case c.IsGap:
			gap = c
		case !c.mayBeCalled(name) || !c.answersTo(qualifier):
		case exists && c.IsUnnamed && c.Source != nil && c.Source == r[position].Source: // the first keeps its name
		case exists || c.IsUnnamed || (gap != nil && gap.Source == c.Source):
			return -1, true
		default:
			position = i
			exists = true
		}
	}
	return position, exists
}

// mayBeCalled reports whether the column has a name, or DuckDB may give it that name.
func (c *Column[V]) mayBeCalled(name string) bool {
	if ident.Equal(c.Name, name) {
		return true
	}
	if !c.IsUnnamed {
		return false
	}
	repeated, hasSuffix := cutSuffix(name)
	return mayBeDerived(name) || (hasSuffix && ident.Equal(c.Name, repeated))
}

var keywordLiterals = syntax.WordSet("false null true")

// mayBeDerived reports whether DuckDB may give a name to an expression without an alias, such as "max(id)" or "1".
func mayBeDerived(name string) bool {
	word, _, _ := strings.Cut(name, "_") // a second column of the same name gets a suffix
	isSymbol := func(r rune) bool { return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	return strings.ContainsFunc(name, isSymbol) || strings.IndexFunc(name, unicode.IsDigit) == 0 ||
		keywordLiterals[ident.Fold(word)]
}

// Resolve returns the value of the column that a name certainly means, and the scope of that column. In case of doubt
// the scope is nil. isScalar reports whether a column has no fields, and so cannot hide an outer table with its name.
func (s *Scope[V]) Resolve(path syntax.Path, isScalar func(V) bool) (value V, owner *Scope[V]) {
	if len(path) > 2 {
		return value, nil
	}
	names := syntax.Names(path)
	for ; s != nil; s = s.Outer {
		i, exists := s.Columns.Find(names...)
		if i >= 0 {
			return s.Columns[i].Value, s
		}
		if exists || s.mayDefine(names[0], isScalar) {
			break
		}
	}
	return value, nil
}

// mayDefine reports whether a name may mean something in this scope, and so hide an outer column or table.
func (s *Scope[V]) mayDefine(name string, isScalar func(V) bool) bool {
	i, isColumn := s.Columns.Find(name)
	mayHaveFields := isColumn && (i < 0 || !isScalar(s.Columns[i].Value))
	isSource := s.Columns.HasSource(name) || IsImplicitSource(name)
	return s.Columns.HasGap() || mayHaveFields || isSource || s.Aliased(name) != nil
}

// Aliased returns the first item of the select list that has an alias, or nil.
func (s *Scope[V]) Aliased(name string) *syntax.SelectItem {
	for _, item := range s.items {
		if item.Alias.Is(name) {
			return item
		}
	}
	return nil
}

// IsImplicitSource reports whether DuckDB may give a name to a subquery without an alias.
func IsImplicitSource(name string) bool {
	return strings.HasPrefix(ident.Fold(name), "unnamed_subquery")
}

// Candidates returns the values of all known columns that a name may read: as a column, a field of one, a whole row or
// an alias of the select list. A name that only DuckDB knows finds the unnamed columns.
func (s *Scope[V]) Candidates(path ...string) (values []V) {
	var found, matches, guesses Relation[V]
	for ; s != nil; s = s.Outer {
		for _, c := range s.Columns {
			if c.IsGap || c.visibility == unqualifiedName { // the two columns of a merged one are candidates
				continue
			}
			i := slices.IndexFunc(path, func(part string) bool { return ident.Equal(part, c.Source.Name) })
			switch {
			case c.Matches(path[0]), i >= 0 && i+1 < len(path) && c.Matches(path[i+1]):
				matches = append(matches, c)
			case i >= 0 || c.IsUnnamed:
				guesses = append(guesses, c)
			}
		}
		if s.isJoinSide {
			continue
		}

		found = append(found, matches...)
		if slices.ContainsFunc(matches, func(c Column[V]) bool { return !c.IsUnnamed }) {
			break
		}
		found = append(found, guesses...)
		for _, c := range s.Results {
			if c.Matches(path[0]) {
				found = append(found, c)
			}
		}
		matches = nil
		guesses = nil
	}

	for _, c := range found {
		values = append(values, c.Value)
	}
	return values
}

// Matches reports whether the column has a name, or is unnamed and the name may be the text of an expression.
func (c *Column[V]) Matches(name string) bool {
	return ident.Equal(c.Name, name) || (c.IsUnnamed && !IsPlainWord(name))
}

// IsPlainWord reports whether a name consists of ASCII letters, digits and underscores.
func IsPlainWord(name string) bool {
	return name != "" && strings.Trim(strings.ToLower(name), "abcdefghijklmnopqrstuvwxyz0123456789_") == ""
}

// Visible yields the columns and gaps of the sources with a name, from the inside out. "" stands for all sources.
func (s *Scope[V]) Visible(source string) iter.Seq[*Column[V]] {
	return func(yield func(*Column[V]) bool) {
		for level := s; level != nil; level = level.Outer {
			for i := range level.Columns {
				c := &level.Columns[i]
				if (source == "" || c.answersTo([]string{source})) && !yield(c) {
					return
				}
			}
		}
	}
}

// Source returns the columns of the innermost source with a name, or nil.
func (s *Scope[V]) Source(name string) Relation[V] {
	for ; s != nil; s = s.Outer {
		var columns Relation[V]
		for _, c := range s.Columns {
			if c.answersTo([]string{name}) && (columns == nil || c.Source == columns[0].Source) {
				columns = append(columns, c)
			}
		}
		if columns != nil {
			return columns
		}
	}
	return nil
}
