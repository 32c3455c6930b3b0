package catalog

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// One rule decides what happens to the dependents of a table when the table changes:
//
//	CREATE POLICY own ON t USING (tenant = 1)
//	ALTER TABLE t ALTER tenant TYPE BIGINT      the policy follows
//	ALTER TABLE t DROP tenant                   refused, because the policy would break
//	ALTER TABLE t DROP tenant CASCADE           the policy stops, and denies
//
// A replica cannot refuse the changes of its source, so CASCADE is implied there. See
// docs/internals/catalog.md#dependents.

// definitionChange is a change of a table's name or columns, its replacement, or its removal.
type definitionChange struct {
	old *tableState

	// next is the unpublished table after the change, which dependents may edit. It has another id if it replaces old,
	// and is nil if old is dropped.
	next *tableState

	cascade bool
	notes   []string // for the table's history, which all its readers see

	pairs map[int32]columnPair // see column; nil: not computed yet
}

type columnPair struct{ before, after *schema.Field }

func (c *definitionChange) isReplacement() bool { return c.next != nil && c.next.id != c.old.id }

// column returns a column before and after the change, given its field id before. after is nil if the change removes
// the column, and both are nil if it was dropped earlier. A replacement matches columns by name.
func (c *definitionChange) column(field int32) (before, after *schema.Field) {
	if c.pairs == nil {
		c.pairs = c.pairColumns()
	}
	return c.pairs[field].before, c.pairs[field].after
}

func (c *definitionChange) pairColumns() map[int32]columnPair {
	keyOf := func(f schema.Field) string {
		if c.isReplacement() {
			return f.Name
		}
		return strconv.Itoa(int(f.Identity()))
	}
	after := map[string]*schema.Field{}
	if c.next != nil {
		for _, f := range c.columns().Fields {
			after[keyOf(f)] = &f
		}
	}

	pairs := map[int32]columnPair{}
	for _, f := range c.old.newest.Schema.Fields {
		pair := columnPair{before: &f, after: after[keyOf(f)]}
		if pair.after == nil && c.isReplacement() {
			if i := c.columns().Index(f.Name); i >= 0 { // in another case
				pair.after = &c.columns().Fields[i]
			}
		}
		pairs[f.ID] = pair
	}
	return pairs
}

// schemas returns the schemas before and after the change, by id. The table must not be dropped or replaced.
func (c *definitionChange) schemas() map[int]*schema.Schema {
	return map[int]*schema.Schema{c.old.newest.Schema.ID: c.old.newest.Schema, c.columns().ID: c.columns()}
}

// columns returns the schema after the change. The table must not be dropped.
func (c *definitionChange) columns() *schema.Schema {
	if c.isReplacement() {
		return c.next.schemas[1]
	}
	return cmp.Or(c.next.schemas[c.old.newest.Schema.ID+1], c.old.newest.Schema)
}

// dependent is an object that a definitionChange affects.
type dependent struct {
	name      string // with its kind, such as `policy "own"`
	isVisible bool   // the caller may know its name
	removal   string // the command that removes it

	// problem is why it cannot follow the change, such as `column "a" is dropped`, or "" if it can.
	problem string

	follow func() // nil: it needs no update
	stop   func() // nil: not even CASCADE allows the change
}

// dependentKind finds the dependents of one kind, in a deterministic order and without changing anything. It omits
// those that have stopped.
type dependentKind struct {
	name string
	find func(*State, *definitionChange) []dependent
}

// dependentKinds returns all kinds of dependents. Grants and change feeds follow every change, and are not listed.
func dependentKinds() (all []dependentKind) {
	for _, k := range objectKinds {
		all = append(all, k.dependents...)
	}
	return all
}

// DependentKinds returns the names of the kinds of objects that a change of a column can break.
func DependentKinds() (names []string) {
	for _, kind := range dependentKinds() {
		names = append(names, kind.name)
	}
	return names
}

// updateDependents makes each dependent follow the change or stop, or else rejects the change. The caller stores c.next
// afterwards.
func (c *definitionChange) updateDependents(s *State) error {
	isReplica := c.old.positions.Contains(naming.SyncLock) && !c.isReplacement()
	mayStop := c.cascade || isReplica

	var updates []func()
	var broken []dependent
	for _, kind := range dependentKinds() {
		for _, d := range kind.find(s, c) {
			switch {
			case d.problem == "":
				updates = append(updates, d.follow)
			case mayStop && d.stop != nil:
				updates = append(updates, d.stop)
			default:
				broken = append(broken, d)
			}
		}
	}
	if len(broken) > 0 {
		return tableRefusal(c.old, c.isReplacement(), broken)
	}

	for _, update := range updates {
		if update != nil {
			update()
		}
	}
	return nil
}

// maxNamedDependents limits the length of an error.
const maxNamedDependents = 5

// tableRefusal is dependentsRefusal for a table. CREATE OR REPLACE has no CASCADE, so it needs a statement before it.
func tableRefusal(t *tableState, isReplaced bool, broken []dependent) error {
	override := "ALTER TABLE … CASCADE"
	switch {
	case isReplaced && t.traits().IsRefreshed:
		override = "first DROP MATERIALIZED VIEW " + naming.SQLName(t.name)
	case isReplaced:
		override = fmt.Sprintf("first ALTER TABLE %s DROP COLUMN … CASCADE", naming.SQLName(t.name))
	}
	return dependentsRefusal(fmt.Sprintf("table %q", t.name), override, broken)
}

// dependentsRefusal returns the error for a change of a relation that would break dependents. It reveals neither the
// kind nor the number of those that the caller may not see. override is the statement that stops them.
func dependentsRefusal(relation, override string, broken []dependent) error {
	var named []string
	removal := ""
	canStop := true
	for _, d := range broken {
		canStop = canStop && d.stop != nil
		if d.isVisible && len(named) < maxNamedDependents {
			named = append(named, fmt.Sprintf("%s (%s)", d.name, d.problem))
			removal = cmp.Or(removal, d.removal)
		}
	}
	if len(named) < len(broken) {
		named = append(named, "other objects that depend on it")
	}

	hint := cmp.Or(removal, "ask an administrator, who sees all dependent objects")
	if canStop {
		hint += "; or " + override + ", which stops the dependent objects"
	}
	return fault.Errorf(fault.InvalidArgument, "the change of %s would break %s", relation, strings.Join(named, ", ")).
		WithState(fault.DependentObjects).WithHint("%s", hint)
}
