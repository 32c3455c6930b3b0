package catalog

import (
	"cmp"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
)

// inheritFromFormerInputs passes new rules of a table on to the materialized views that no longer read it, but may
// still store its rows. It repeats until nothing changes, because former inputs can form cycles. Each round only adds
// rules.
func inheritFromFormerInputs(s, before *State) error {
	for s.follow == nil && s.Definitions() != before.Definitions() {
		start := *s
		for _, id := range s.TableStore.materialized.Keys() {
			view, _ := s.TableStore.tables.Get(id)
			storeTableRules(s, view, rulesWithFormerInputs(s, before, view))
		}
		before = &start
		if err := inheritRules(s, before, nil); err != nil {
			return err
		}
	}
	return nil
}

// rulesWithFormerInputs returns the next rules of a materialized view. No binding describes a former input, so a tag
// that the view has not seen goes to all its columns.
func rulesWithFormerInputs(s, before *State, view *tableState) *wire.Rules {
	hasReturned := !before.TableStore.tables.Contains(view.id) // an undropped or restored view has missed changes
	var current map[string]bool
	rules := view.rules
	for _, id := range view.inputs {
		input := s.TableStore.tableEvenDropped(id)
		earlier := before.TableStore.tableEvenDropped(id)
		if input == nil || earlier == nil {
			continue
		}
		if input.rules == earlier.rules && !hasReturned {
			continue
		}
		if current == nil {
			current = tracedInputs(s, view)
		}
		isLive := s.TableStore.tables.Contains(id)
		if isLive && current[input.name] {
			continue
		}

		inherited := rights.InheritanceOf(rules)
		inherited.AddSource(input.rules)
		_, fields := ruleHolderOf(s, view.name).columns()
		for _, tag := range tagsIn(input.rules) {
			isUnseen := hasReturned || !slices.Contains(tagsIn(earlier.rules), tag)
			if isUnseen {
				inherited.AddTag(tag.Name, fields...)
			}
		}
		rules = inherited.ApplyTo(rules)
	}
	return rules
}

// tracedInputs returns the names of the inputs whose bindings describe all versions of a materialized view. There are
// none once an ordinary view in between has another definition, because old versions may have any column's values.
func tracedInputs(s *State, view *tableState) map[string]bool {
	current := *view
	current.viewHashes = nil
	s.noteInputs(&current)
	for _, hash := range view.viewHashes {
		if !slices.Contains(current.viewHashes, hash) {
			return map[string]bool{}
		}
	}
	return transitiveInputs(s, view.name)
}

func tagsIn(rules *wire.Rules) []wire.Tag { return cmp.Or(rules, &wire.Rules{}).Tags }
