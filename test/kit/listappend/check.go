// Package listappend checks histories of transactions that read lists and append unique values to them, as Jepsen's
// Elle does. A row's final list is the order of its versions, and the length of a list that was read is its version:
//
//	T1 reads x = [], and appends 1 to y
//	T2 reads y = [], and appends 2 to x
//
// Each has missed the other's value, so each must come first: a cycle. A missing row counts as an empty list, so a read
// of a range is a read of each key in it, and phantoms need no rule of their own.
package listappend

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tarnlake/tarn/test/kit/bank"
)

// Key names a row.
type Key struct {
	Table string
	ID    int64
}

// Access is what a statement has done with one row.
type Access struct {
	Key      Key
	Saw      []int64   // the list before the statement
	Appended int64     // 0 for a read, and for a write that was rolled back to a savepoint
	Since    time.Time // the statement must see all commits that were acknowledged before this time
}

// Transaction is a transaction, or a statement outside one, as its client saw it.
type Transaction struct {
	Name     string
	Accesses []Access
	Values   []int64 // all that it may have appended, also in a statement whose response was lost
	Outcome  bank.Outcome
	Ended    time.Time
}

// Graph has the dependencies between the committed transactions of a history.
type Graph struct {
	final     map[Key][]int64
	writers   map[int64]*Transaction
	committed map[*Transaction]bool // acknowledged, or with a value in a final list
	edges     map[*Transaction][]edge
}

// edge says that a transaction precedes another in each serial order.
type edge struct {
	to   *Transaction
	kind string // ww, wr or rw
	key  Key
}

// Check verifies what holds at every isolation level. final is a snapshot of all rows after the history.
func Check(history []*Transaction, final map[Key][]int64) (*Graph, error) {
	g := &Graph{
		final:     final,
		writers:   map[int64]*Transaction{},
		committed: map[*Transaction]bool{},
		edges:     map[*Transaction][]edge{},
	}
	for _, t := range history {
		g.committed[t] = t.Outcome == bank.Committed
		for _, value := range t.Values {
			g.writers[value] = t
		}
	}

	for key, list := range final {
		if err := g.addVersions(key, list); err != nil {
			return nil, fmt.Errorf("%v ends as %v: %w", key, list, err)
		}
	}
	for _, t := range history {
		own := map[Key][]int64{}
		for _, a := range t.Accesses {
			if err := g.addAccess(t, a, own[a.Key]); err != nil {
				return nil, fmt.Errorf("%s saw %v as %v, which ends as %v: %w", t.Name, a.Key, a.Saw, final[a.Key], err)
			}
			if a.Appended != 0 {
				own[a.Key] = append(own[a.Key], a.Appended)
			}
		}
	}
	return g, nil
}

func (g *Graph) addVersions(key Key, list []int64) error {
	for i, value := range list {
		writer := g.writers[value]
		switch {
		case writer == nil:
			return fmt.Errorf("%d was never written, or rolled back to a savepoint", value)
		case writer.Outcome == bank.Failed:
			return fmt.Errorf("%d is from %s, which has failed", value, writer.Name)
		case slices.Contains(list[:i], value):
			return fmt.Errorf("%d is doubled", value)
		}

		g.committed[writer] = true
		if i > 0 {
			g.addEdge(g.writers[list[i-1]], writer, "ww", key)
		}
	}
	return nil
}

// addAccess checks an access of t, which has appended own to the row before.
func (g *Graph) addAccess(t *Transaction, a Access, own []int64) error {
	list := g.final[a.Key]
	version := len(a.Saw) - len(own)
	if version < 0 || !slices.Equal(a.Saw[version:], own) {
		return fmt.Errorf("it misses its own values %v", own)
	}
	if !hasPrefix(list, a.Saw[:version]) {
		return errors.New("a value was uncommitted, or has been lost")
	}
	if g.committed[t] && a.Appended != 0 && !hasPrefix(list, append(slices.Clip(a.Saw), a.Appended)) {
		return fmt.Errorf("its write of %d is lost or misplaced", a.Appended)
	}

	var previous, next *Transaction
	if version > 0 {
		previous = g.writers[list[version-1]]
	}
	if version < len(list) {
		next = g.writers[list[version]]
	}
	if next != nil && next == previous {
		return fmt.Errorf("that is only a part of %s", next.Name)
	}
	if next != nil && next.Outcome == bank.Committed && next.Ended.Before(a.Since) && len(own) == 0 {
		return fmt.Errorf("it misses %s, which was acknowledged earlier", next.Name)
	}

	g.addEdge(previous, t, "wr", a.Key)
	g.addEdge(t, next, "rw", a.Key)
	return nil
}

func hasPrefix(list, prefix []int64) bool {
	return len(prefix) <= len(list) && slices.Equal(list[:len(prefix)], prefix)
}

func (g *Graph) addEdge(from, to *Transaction, kind string, key Key) {
	if from != to && g.committed[from] && g.committed[to] {
		g.edges[from] = append(g.edges[from], edge{to, kind, key})
	}
}

// Cycle describes a cycle of dependencies. It returns "" if there is none, so that the history is serializable.
func (g *Graph) Cycle() string {
	var path []edge
	depth := map[*Transaction]int{} // the length of path on arrival
	finished := map[*Transaction]bool{}

	var visit func(*Transaction) string
	visit = func(t *Transaction) string {
		if finished[t] {
			return ""
		}
		if start, isOnPath := depth[t]; isOnPath {
			return describe(t, path[start:])
		}

		depth[t] = len(path)
		for _, e := range g.edges[t] {
			path = append(path, e)
			if cycle := visit(e.to); cycle != "" {
				return cycle
			}
			path = path[:len(path)-1]
		}
		finished[t] = true
		return ""
	}

	for t := range g.edges {
		if cycle := visit(t); cycle != "" {
			return cycle
		}
	}
	return ""
}

func describe(first *Transaction, path []edge) string {
	text := first.Name
	for _, e := range path {
		text += fmt.Sprintf(" -%s %v-> %s", e.kind, e.key, e.to.Name)
	}
	return text
}
