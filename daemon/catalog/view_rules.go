package catalog

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/schema"
)

// A materialized view, and a view that runs as its owner, show rows to readers whom the rules of the sources never see.
// So the catalog stores in their rules what they inherit:
//
//	p (email: tag pii)  ◀─  ordinary view v  ◀─  materialized view m (contact: tag pii; needs a grant)  ◀─  m$changes
//
// An ordinary view passes the inheritance on, but stores none. See docs/internals/security.md#rules-of-views.

// inheritRules updates the inherited rules after a change, and after followSources. change is nil for the part of a
// command that updates companions. It computes only the views with a changed input. A second site copies the rules.
func inheritRules(s, before *State, change Change) error {
	if s.follow != nil || s.Definitions() == before.Definitions() {
		return nil
	}
	changedRights, mayRelease := change.(*ChangeRights)
	order := viewsToUpdate(s, before)
	earlier := newRuleDeriver(before)
	now := newRuleDeriver(s)
	for _, name := range order {
		inherited := now.derive(name)
		var released rights.Inheritance
		if mayRelease {
			released = earlier.derive(name)
		}

		if v, isView := s.Namespace.View(name); isView {
			storeViewInheritance(s, v, inherited)
		} else if t, isTable := s.findTable(name); isTable && t.traits().IsRefreshed {
			storeTableRules(s, t, materializedRules(s, t, inherited, released))
		}
	}
	if mayRelease {
		return checkTagsUnset(s, changedRights.Rules)
	}
	return nil
}

// BarrierRules returns the rules for the callers for whom a view runs as its owner. A view with wire.SecurityBarrier
// stores no inheritance, because the rules of its sources apply to its other callers.
func BarrierRules(s *State, v *wire.View) *wire.Rules {
	if v.Security.IsDefiner() {
		return v.Rules
	}
	passesOn := func(name string) bool {
		input, isView := s.Namespace.View(name)
		return isView && !input.Security.IsDefiner()
	}
	deriver := newRuleDeriver(s)
	for _, name := range inputsFirst(s, v.Dependencies, passesOn) {
		deriver.derive(name)
	}
	return deriver.derive(v.Name).ApplyTo(v.Rules)
}

// materializedRules returns the next rules of a materialized view. Its stored rows outlast a source, so it loses only
// what a change of rules has released, and only while it still reads all tables that it has ever read. Otherwise a user
// could put a table in the place of a source, and release the rows by creating and dropping a policy on it.
func materializedRules(s *State, t *tableState, inherited, released rights.Inheritance) *wire.Rules {
	stored := rights.InheritanceOf(t.rules)
	inherited.Keep(stored, released)
	afterRelease := inherited.ApplyTo(t.rules)
	inherited.Keep(stored, rights.Inheritance{})
	withoutRelease := inherited.ApplyTo(t.rules)
	if reflect.DeepEqual(afterRelease, withoutRelease) || !readsAllInputs(s, t) {
		return withoutRelease
	}
	return afterRelease
}

func readsAllInputs(s *State, view *tableState) bool {
	current := tracedInputs(s, view)
	return !slices.ContainsFunc(view.inputs, func(id TableID) bool {
		t, exists := s.TableStore.tables.Get(id)
		return !exists || !current[t.name]
	})
}

func storeViewInheritance(s *State, v *wire.View, inherited rights.Inheritance) {
	if !v.Security.IsDefiner() {
		inherited = rights.Inheritance{}
	}
	if rules := inherited.ApplyTo(v.Rules); rules != v.Rules {
		s.setViewRules(v, rules)
	}
}

// storeTableRules also updates the companions, because syncCompanions may have run already.
func storeTableRules(s *State, t *tableState, rules *wire.Rules) {
	if rules == t.rules {
		return
	}
	s.TableStore.set(t.withRules(rules))
	for _, c := range s.TableStore.companionsOf(t.id) {
		s.TableStore.set(c.withRules(c.traits().Rules(rules)))
	}
}

// checkTagsUnset rejects an UNSET TAG whose tag was inherited again. c may be nil.
func checkTagsUnset(s *State, c *objdef.AlterRules) error {
	if c == nil || c.Tags == nil || !c.Tags.Unset {
		return nil
	}
	t, exists := s.findTable(c.Name)
	if !exists || t.rules == nil {
		return nil
	}
	columns := t.newest.Schema
	for _, tag := range t.rules.Tags {
		if slices.Contains(c.Tags.Names, tag.Name) && columns.ByID(tag.Field) == columns.Index(c.Tags.Column) {
			return fault.Errorf(fault.InvalidArgument,
				"column %q of materialized view %q inherits the tag %q from a source", c.Tags.Column, c.Name, tag.Name).
				WithHint("unset the tag of the source's column; CREATE TABLE … AS makes a copy without tags")
		}
	}
	return nil
}

// viewsToUpdate returns the inheriting views with a changed input at any depth, and the ordinary views that they read.
// Each comes after its inputs. Other names may be among them.
func viewsToUpdate(s, before *State) []string {
	reached := s.readersOf(s.changedNames(before)...)
	var inheriting []string
	for _, name := range reached {
		v, isView := s.Namespace.View(name)
		if isView && (v.Security.IsDefiner() || (v.Rules != nil && v.Rules.NeedsGrant)) { // it may have lost the option
			inheriting = append(inheriting, name)
		}
	}
	for _, t := range s.materializedAmong(reached) {
		inheriting = append(inheriting, t.name)
	}

	affected := map[string]bool{}
	isAffected := func(name string) bool { return affected[name] }
	for _, name := range inputsFirst(s, inheriting, func(string) bool { return true }) {
		hasChanged := ruleHolderOf(s, name) != ruleHolderOf(before, name)
		affected[name] = hasChanged || slices.ContainsFunc(ruleInputsOf(s, name), isAffected)
	}
	return inputsFirst(s, inheriting, func(name string) bool {
		v, isView := s.Namespace.View(name)
		return affected[name] || (isView && !v.Security.IsDefiner())
	})
}

// inputsFirst returns the included names that are reachable from some roots, each once and after its inputs.
func inputsFirst(s *State, roots []string, includes func(name string) bool) (order []string) {
	type step struct {
		name      string
		remaining []string
	}
	visited := map[string]bool{}
	path := []step{{remaining: roots}}
	for len(path) > 1 || len(path[0].remaining) > 0 {
		last := &path[len(path)-1]
		if len(last.remaining) == 0 {
			order = append(order, last.name)
			path = path[:len(path)-1]
			continue
		}

		name := last.remaining[0]
		last.remaining = last.remaining[1:]
		if !visited[name] && includes(name) {
			visited[name] = true
			path = append(path, step{name, ruleInputsOf(s, name)})
		}
	}
	return order
}

// ruleInputsOf returns the tables and views from whose rules the rules of a view or a companion are derived.
func ruleInputsOf(s *State, name string) (inputs []string) {
	if t, isTable := s.findTable(name); isTable {
		if parent, exists := s.TableStore.tables.Get(t.parent); exists {
			return []string{parent.name}
		}
	}
	for _, dependency := range dependenciesOf(s, name) {
		inputs = append(inputs, cmp.Or(naming.TableOfURL(dependency), dependency))
	}
	return inputs
}

// ruleHolder has all properties of a table or view that matter for inheritance. They are immutable, so equal pointers
// mean that nothing has changed.
type ruleHolder struct {
	view         *wire.View
	rules        *wire.Rules
	schema       *schema.Schema
	materialized *wire.Materialized
}

func ruleHolderOf(s *State, name string) ruleHolder {
	if v, isView := s.Namespace.View(name); isView {
		return ruleHolder{view: v, rules: v.Rules}
	}
	if t, isTable := s.findTable(name); isTable {
		return ruleHolder{rules: t.rules, schema: t.newest.Schema, materialized: t.options.View}
	}
	return ruleHolder{}
}

// columns returns the names of the columns, and their ids as in wire.Tag.
func (h ruleHolder) columns() (names []string, ids []int32) {
	if h.view != nil {
		for i := range h.view.Output {
			ids = append(ids, int32(i+1))
		}
		return h.view.Output, ids
	}
	for _, f := range h.schema.Fields {
		ids = append(ids, f.ID)
	}
	return h.schema.Names(), ids
}

func (h ruleHolder) sources() wire.ViewSources {
	switch {
	case h.view != nil:
		return h.view.Sources
	case h.materialized != nil:
		return h.materialized.Sources
	}
	return nil
}

// ruleDeriver computes what views inherit in one state. It must get each view after its inputs.
type ruleDeriver struct {
	state    *State
	passedOn map[string]*wire.Rules         // what the ordinary views pass on, by name
	tags     map[string]map[string][]string // caches tagsByColumn
}

func newRuleDeriver(s *State) *ruleDeriver {
	return &ruleDeriver{state: s, passedOn: map[string]*wire.Rules{}, tags: map[string]map[string][]string{}}
}

func (d *ruleDeriver) derive(name string) (inherited rights.Inheritance) {
	for _, input := range ruleInputsOf(d.state, name) {
		inherited.AddSource(d.rulesOf(input))
	}
	view := ruleHolderOf(d.state, name)
	if view.view != nil || view.materialized != nil {
		d.addTags(&inherited, name, view)
	}
	if view.view != nil && !view.view.Security.IsDefiner() {
		d.passedOn[name] = inherited.ApplyTo(nil)
	}
	return inherited
}

// addTags adds the tags of each source column to the view's columns that are computed from it.
func (d *ruleDeriver) addTags(inherited *rights.Inheritance, name string, view ruleHolder) {
	_, fields := view.columns()
	onAllColumns := d.tagsOfUnboundInputs(name, view.sources())
	for _, source := range view.sources() {
		tags := d.tagsByColumn(source.Current)
		for _, column := range source.Columns {
			for _, tag := range tags[column.Current] {
				if source.IsTraced {
					inherited.AddTag(tag, fieldsAt(fields, source.Lineage[column.Name])...)
				} else if column.IsRead {
					onAllColumns[tag] = true
				}
			}
		}
	}
	for tag := range onAllColumns {
		inherited.AddTag(tag, fields...)
	}
}

// tagsOfUnboundInputs returns all tags of the inputs whose columns a view's sources do not describe: files in a bucket,
// and old versions. An old version may have a dropped column, and any column under another name.
func (d *ruleDeriver) tagsOfUnboundInputs(view string, sources wire.ViewSources) map[string]bool {
	inputs := map[string]bool{}
	for _, dependency := range dependenciesOf(d.state, view) {
		if bucket := naming.TableOfURL(dependency); bucket != "" {
			inputs[bucket] = true
		}
	}
	for _, source := range sources {
		if source.HasTimeTravel {
			inputs[source.Current] = true
		}
	}

	tags := map[string]bool{}
	for input := range inputs {
		for _, tag := range cmp.Or(d.rulesOf(input), &wire.Rules{}).Tags {
			tags[tag.Name] = true
		}
	}
	return tags
}

// fieldsAt returns the fields at some positions, or all fields if a position is invalid.
func fieldsAt(fields []int32, positions []int) (some []int32) {
	for _, i := range positions {
		if i < 0 || i >= len(fields) {
			return fields
		}
		some = append(some, fields[i])
	}
	return some
}

// rulesOf returns the rules that a table or view passes on, or nil.
func (d *ruleDeriver) rulesOf(name string) *wire.Rules {
	if rules, isOrdinaryView := d.passedOn[name]; isOrdinaryView {
		return rules
	}
	if naming.IsSystemTable(foldASCII(name)) { // its rows depend on the caller, as with a policy
		return &wire.Rules{RowSecurity: true}
	}
	if t, isTable := d.state.findTable(name); isTable {
		if parent, exists := d.state.TableStore.tables.Get(t.parent); exists { // syncCompanions runs later
			return t.traits().Rules(parent.rules)
		}
	}
	return ruleHolderOf(d.state, name).rules
}

// tagsByColumn returns the names of the tags that a table or view passes on, by the names of its columns.
func (d *ruleDeriver) tagsByColumn(name string) map[string][]string {
	if tags, isCached := d.tags[name]; isCached {
		return tags
	}
	rules := d.rulesOf(name)
	if rules == nil || len(rules.Tags) == 0 {
		return nil
	}

	byField := map[int32][]string{}
	for _, tag := range rules.Tags {
		byField[tag.Field] = append(byField[tag.Field], tag.Name)
	}
	tags := map[string][]string{}
	names, ids := ruleHolderOf(d.state, name).columns()
	for i, column := range names {
		tags[column] = append(tags[column], byField[ids[i]]...)
	}
	d.tags[name] = tags
	return tags
}
