package catalog

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/internal/schema"
)

// Zone maps prove that a decimal is exact in a DOUBLE only up to 15 digits, and struct fields and list elements have
// none. For the changes of schema.RoundsToDouble, a node then checks the live values, as it does for a new constraint.
// Other stored values read as the nearest float, so that no reader fails, but neither a writer nor a rollback can make
// them live; see checkOlderSegment.

// roundsToDoubleSince is the first protocol with the changes of schema.RoundsToDouble.
const roundsToDoubleSince protocols.Protocol = 2

// roundingChange returns the column and the new type of a change for which schema.RoundsToDouble holds. w may be nil.
func (t *tableState) roundingChange(w *wire.Widen) (f schema.Field, to arrow.DataType, isRounding bool) {
	if w == nil || w.Refill || w.Rewrites {
		return f, nil, false
	}
	i := t.newest.Schema.Index(w.Column)
	to, err := schema.ParseType(w.Type)
	if i < 0 || err != nil { // widenColumn reports it
		return f, nil, false
	}
	f = t.newest.Schema.Fields[i]
	return f, to, schema.RoundsToDouble(f.Type, to)
}

// needsValueCheck reports whether only the values of a column can tell if they are exact in its new type. w may be nil.
func (t *tableState) needsValueCheck(w *wire.Widen) bool {
	f, to, isRounding := t.roundingChange(w)
	return isRounding && t.proveFit(t.Live(), f, to) != nil
}

// NeedsValueCheck reports whether a node must check the live rows with convert.CheckUnrounded before it proposes a
// change, and set its ValidatedAt.
func (s *State) NeedsValueCheck(table string, a wire.AlterTable) bool {
	t, err := s.tableNamed(table)
	return err == nil && t.needsValueCheck(a.Widen)
}

// checkToDouble rejects a change to DOUBLE that the cluster's protocol lacks, or that could make two keys equal, as
// 0.1 and 0.10000000000000001. w may be nil.
func (s *State) checkToDouble(t *tableState, w *wire.Widen) error {
	f, to, isRounding := t.roundingChange(w)
	if !isRounding {
		return nil
	}
	isFraction := func(c schema.TypeChange) bool { return schema.IsFractionToDouble(c.From, c.To) }
	hasFractions := slices.ContainsFunc(schema.TypeChanges("", f.Type, to), isFraction)
	needsValueCheck := t.needsValueCheck(w)

	if s.Protocol() < roundsToDoubleSince && (hasFractions || needsValueCheck) {
		return t.errConversion(f, to, "the upgrade of the cluster is not finalized").
			WithHint("upgrade all nodes, then: tarn cluster finalize; or load into a new table with --types %s",
				fault.ShellWord(f.Name+"="+schema.TypeText(to)))
	}
	if use := t.anyUseOf(f); use != "" && needsValueCheck {
		return t.errConversion(f, to, use+", and its values may have more digits than a float holds").
			WithHint("%s", ConversionHint(t.name, f.Name, to))
	}
	return nil
}

// checkValuesValidated rejects a change to DOUBLE if rows were added after the node has checked the values.
func (t *tableState) checkValuesValidated(a wire.AlterTable) error {
	if !t.needsValueCheck(a.Widen) || !t.mayHaveNewKeys(Version(a.ValidatedAt)) {
		return nil
	}
	return fault.Errorf(fault.Conflict, "write conflict in table %q: rows were added while column %q was checked",
		t.name, a.Widen.Column).
		WithHint("try again; if the conflict persists, pause the table's writers")
}
