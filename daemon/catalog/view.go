package catalog

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
	"github.com/zeebo/xxh3"
)

func init() { register(&CreateView{}, &DropView{}) }

// CreateView stores a view. The proposer has validated the query, because the catalog cannot parse SQL.
type CreateView struct {
	wire.CreateView
	ViewsBehind string `json:"views_behind,omitempty"` // result of ViewsBehind when the query was validated; "": not compared
}

func (*CreateView) kind() kind { return kind{"create_view", transactional | namespaceStatement} }

func (c *CreateView) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "view create", Object: c.Name}
}

func (c *CreateView) apply(s *State) (Result, error) {
	if c.ViewsBehind != "" && c.ViewsBehind != s.Namespace.ViewsBehind(c.Query) {
		return Result{}, fault.Errorf(fault.Conflict, "a view that %q depends on was changed concurrently", c.Name).WithHint("run the statement again")
	}

	old, exists := s.Namespace.views.Get(c.Name)
	if exists && c.IfNotExists {
		return Result{Duplicate: true}, nil
	}
	if !exists || !c.Replace {
		if err := s.Namespace.checkFree(c.Name); err != nil {
			return Result{}, err
		}
	}

	v := &wire.View{Name: c.Name, Columns: c.Columns, Query: c.Query, Created: s.time, By: audit.Names(s.by)}
	if exists {
		v.ID = old.ID
	} else {
		s.TableStore.lastID++
		v.ID = fmt.Sprint(s.TableStore.lastID)
	}
	if err := checkView(v); err != nil {
		return Result{}, err
	}
	edit(&s.Namespace.views).Set(v.Name, v)
	return Result{}, nil
}

// DropView removes a view.
type DropView wire.DropView

func (*DropView) kind() kind {
	return kind{"drop_view", transactional | namespaceStatement | onFullDisk}
}

func (c *DropView) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "view drop", Object: c.Name}
}

func (c *DropView) apply(s *State) (Result, error) {
	switch {
	case s.Namespace.kindOf(c.Name) == "table":
		return Result{}, fault.Errorf(fault.InvalidArgument, "%q is a table, not a view", c.Name).WithHint("DROP TABLE %s", c.Name)
	case s.Namespace.kindOf(c.Name) == "view":
		edit(&s.Namespace.views).Delete(c.Name)
		return Result{}, nil
	case c.IfExists:
		return Result{Duplicate: true}, nil
	}
	near := fault.DidYouMean(c.Name, s.Namespace.views.Keys())
	return Result{}, fault.Errorf(fault.TableNotFound, "view %q does not exist%s", c.Name, near).WithHint("tarn table list")
}

func checkView(v *wire.View) error {
	if err := checkTableName(v.Name); err != nil {
		return err
	}
	if len(v.Columns) > maxViewColumns {
		return fault.Errorf(fault.LimitExceeded, "view %q names %d columns; the limit is %d", v.Name, len(v.Columns), maxViewColumns)
	}
	for _, column := range v.Columns {
		if err := CheckText("column name", column, schema.MaxNameBytes); err != nil {
			return err
		}
	}
	return CheckText("view query", v.Query, maxViewBytes)
}

// renameView gives a view another name. The result has no table.
func (ns *Namespace) renameView(old *wire.View, to string) (Result, error) {
	if err := checkTableName(to); err != nil {
		return Result{}, err
	}
	if err := ns.checkFree(to); err != nil {
		return Result{}, err
	}
	v := *old
	v.Name = to
	views := edit(&ns.views)
	views.Delete(old.Name)
	views.Set(to, &v)
	return Result{}, nil
}

// Two clients can validate views concurrently, such as a view a that reads b, and b that reads a. Each validation passes, but
// together the views form a cycle. So the command carries a hash of the definitions that were validated, and is rejected if
// they have changed. The catalog cannot parse SQL, so every view whose name occurs in a query counts as a dependency. A false
// match only causes another validation.

// ViewsBehind returns a hash of the views that a query may read, directly or indirectly.
func (ns *Namespace) ViewsBehind(query string) string {
	byWord := map[string][]*wire.View{}
	ns.views.Scan(func(name string, v *wire.View) bool {
		_, table := wire.SplitName(name)
		if words := wordsOf(table); len(words) > 0 {
			byWord[words[0]] = append(byWord[words[0]], v)
		}
		return true
	})

	h := xxh3.New()
	for queries := []string{query}; len(queries) > 0; queries = queries[1:] {
		for _, word := range wordsOf(queries[0]) {
			for _, v := range byWord[word] {
				writeText(h, v.Name)
				writeText(h, v.Query)
				queries = append(queries, v.Query)
			}
			delete(byWord, word)
		}
	}
	return fmt.Sprintf("%016x", h.Sum64())
}

// wordsOf splits a view's query or name into words of letters, digits and _, with ASCII in lower case. All non-ASCII characters count as
// letters, so that nodes with different Unicode tables find the same words.
func wordsOf(text string) []string {
	lower := strings.Map(func(r rune) rune {
		switch {
		case 'A' <= r && r <= 'Z':
			return r - 'A' + 'a'
		case r == '_' || 'a' <= r && r <= 'z' || '0' <= r && r <= '9' || r >= 0x80:
			return r
		}
		return ' '
	}, text)
	return strings.Fields(lower)
}

func writeText(h *xxh3.Hasher, text string) {
	_, _ = h.Write(binary.AppendUvarint(nil, uint64(len(text)))) // never fails
	_, _ = h.WriteString(text)
}
