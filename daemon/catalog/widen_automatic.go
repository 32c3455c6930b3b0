package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/schema"
)

// Data decides the steps of schema evolution, so whoever may write a record must not break the table's other users with
// one. The catalog checks them, because it alone sees all dependents at the time of the change.

// checkAutomatic rejects a step of schema evolution that only a user may decide; see wire.Widen.IsAutomatic.
func (s *State) checkAutomatic(t *tableState, w wire.Widen) error {
	i, err := t.columnIndex(t.newest.Schema, w.Column)
	if err != nil {
		return err
	}
	to, err := schema.ParseType(w.Type)
	if err != nil {
		return base.Invalid(err)
	}

	f := t.newest.Schema.Fields[i]
	use := t.anyUseOf(f)
	mayRound := s.Protocol() >= roundsToDoubleSince && schema.RoundsToDouble(f.Type, to)
	for _, c := range schema.TypeChanges(f.Name, f.Type, to) {
		reason := ""
		switch {
		case c.From == nil || c.To == nil: // checkWiden rejects a dropped field
		case !f.IsInferred:
			reason = "its type is declared"
		case schema.IsJSON(c.From):
			reason = "it is JSON"
		case schema.Widens(c.From, c.To):
		case isFirstType(f.Type, to) && s.Protocol() < firstTypeSince:
			reason = "the upgrade of the cluster is not finalized"
		case isFirstType(f.Type, to) && !(t.isEmptyColumn(f) && s.fitsEverywhere(t, f, to)):
			reason = "it has had values"
		case use != "" && (changesMeaning(c) || arrow.IsFloating(c.To.ID())): // a float key would lack large integers
			reason = use
		case changesMeaning(c) && (s.isMasked(t, f) || s.hasDependents(t, f)):
			reason = "a view, policy, mask or other object depends on it"
		case mayRound: // only the live values must be exact
		case schema.Evolves(c.From, c.To) == schema.SomeValues && !s.fitsEverywhere(t, f, to):
			reason = "the type may not hold all values of the kept versions and of the change feed"
		}
		if reason != "" {
			return fault.Errorf(fault.SchemaMismatch, "table %q: column %.200q does not become %.80s automatically: %s",
				t.name, c.Path, schema.TypeText(c.To), reason).
				WithHint("correct the values, or change the type: tarn table alter %s widen %s TYPE",
					fault.ShellWord(t.name), fault.ShellWord(f.Name))
		}
	}
	return nil
}

// checkNamesFromData rejects a step of schema evolution that could publish hidden values: an object's keys may be data,
// such as addresses, and no policy or mask hides a name in the schema. The errors have no key.
func (t *tableState) checkNamesFromData(a wire.AlterTable) error {
	if !a.NamesAreData || t.rules == nil {
		return nil
	}
	hidesRows := t.rules.RowSecurity || len(t.rules.Policies) > 0
	const keysAreVisible = "the keys of objects do not become field names, which every reader sees"
	refuseKeys := func(reason string) error {
		return fault.Errorf(fault.SchemaMismatch, "table %q: %s, so %s", t.name, reason, keysAreVisible).
			WithState(fault.NotInPrerequisiteState).
			WithHint("add the field, or make the column JSON: tarn table alter %s widen COLUMN TYPE",
				fault.ShellWord(t.name))
	}

	if a.Add != nil && hidesRows {
		addsByDefault := t.options.Topic.Format != "" && t.options.Topic.NewFields == ""
		switch {
		case addsByDefault:
			return fault.Errorf(fault.SchemaMismatch,
				"table %q has row security, and every reader sees its column names; "+
					"add the column, or set topic_new_fields = 'add'", t.name)
		case schema.HasFieldNames(a.Add.Type):
			return refuseKeys("it has row security")
		}
	}
	if a.Widen == nil {
		return nil
	}

	i, err := t.columnIndex(t.newest.Schema, a.Widen.Column)
	if err != nil {
		return err
	}
	to, err := schema.ParseType(a.Widen.Type)
	if err != nil {
		return base.Invalid(err)
	}
	f := t.newest.Schema.Fields[i]
	isNewField := func(c schema.TypeChange) bool { return c.From == nil }
	isTagged := slices.ContainsFunc(t.rules.Tags, func(tag wire.Tag) bool { return tag.Field == f.ID })
	switch {
	case !slices.ContainsFunc(schema.TypeChanges("", f.Type, to), isNewField):
	case isTagged:
		return refuseKeys("the column has a tag")
	case hidesRows:
		return refuseKeys("it has row security")
	}
	return nil
}

// changesMeaning reports whether the values of a conflict become JSON, dates become text, or text gets another type.
// Integers become text only in a load, for which the node binds the views and masks.
func changesMeaning(c schema.TypeChange) bool {
	becomesText := c.To.ID() == arrow.STRING && !arrow.IsInteger(c.From.ID())
	return schema.IsJSON(c.To) || becomesText || isFirstType(c.From, c.To)
}

// fitsEverywhere reports whether a type holds a column's values also where a rollback, a diff or the feed reads them.
func (s *State) fitsEverywhere(t *tableState, f schema.Field, to arrow.DataType) bool {
	feed := s.TableStore.companion(t.id, wire.KindFeed)
	return t.proveFit(t.Entries(), f, to) == nil && (feed == nil || feed.proveFit(feed.Live(), f, to) == nil)
}

func (s *State) isMasked(t *tableState, f schema.Field) bool {
	return slices.ContainsFunc(cmp.Or(t.rules, &wire.Rules{}).Tags, func(tag wire.Tag) bool {
		_, hasMask := s.Rights.MaskOf(tag.Name)
		return hasMask && tag.Field == f.ID
	})
}

// anyUseOf is useOf with the indexes and constraints. It names no object, because all readers of a topic's rejected
// records see the result.
func (t *tableState) anyUseOf(f schema.Field) string {
	o := t.options
	isIndexKey := func(k wire.IndexKey) bool { return k.Column == f.Name }
	isInIndex := func(index wire.Index) bool { return slices.ContainsFunc(index.Keys, isIndexKey) }
	isInCheck := func(c wire.Check) bool { return slices.Contains(tablerules.CheckedColumns(c), f.Name) }
	isInForeignKey := func(k wire.ForeignKey) bool { return slices.Contains(k.Columns, f.Name) }

	switch use := t.useOf(t.newest.Schema, f.ID); {
	case use != "":
		return use
	case slices.Contains(o.Lookup, f.Name), slices.Contains(o.Text, f.Name), slices.ContainsFunc(o.Indexes, isInIndex):
		return "it has an index"
	case slices.ContainsFunc(o.Checks, isInCheck), slices.ContainsFunc(o.ForeignKeys, isInForeignKey):
		return "a constraint uses it"
	}
	return ""
}

// hasDependents reports whether dropping a column would break a dependent.
func (s *State) hasDependents(t *tableState, f schema.Field) bool {
	current := t.newest.Schema
	without := &schema.Schema{ID: current.ID + 1, Fields: slices.Clone(current.Fields)}
	without.Fields = slices.DeleteFunc(without.Fields, func(other schema.Field) bool { return other.ID == f.ID })
	next := *t
	next.schemas = map[int]*schema.Schema{without.ID: without}

	drop := &definitionChange{old: t, next: &next}
	isBroken := func(d dependent) bool { return d.problem != "" }
	return slices.ContainsFunc(dependentKinds(), func(kind dependentKind) bool {
		return slices.ContainsFunc(kind.find(s, drop), isBroken)
	})
}

// evolutionText describes a step of schema evolution for the table's history.
func evolutionText(f schema.Field, to arrow.DataType) string {
	const shownChanges = 20
	changes := schema.TypeChanges(f.Name, f.Type, to)
	var parts []string
	for _, c := range changes[:min(len(changes), shownChanges)] {
		parts = append(parts, fmt.Sprintf("%.200s", c))
	}
	if len(changes) > shownChanges {
		parts = append(parts, fmt.Sprintf("and %d more", len(changes)-shownChanges))
	}
	return "evolve: " + strings.Join(parts, ", ")
}
