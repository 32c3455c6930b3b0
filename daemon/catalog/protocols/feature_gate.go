package protocols

import (
	"reflect"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format"
)

// FeatureGates lists what each protocol after the first has added to the stored formats. A cluster writes none of it
// until an operator has finalized the upgrade to that protocol, so that the previous release can still read everything.
// Only tests change the list.
//
// To add a catalog command, a stored field or a segment feature, raise NewestProtocol (once for each release) and
// declare the addition here:
//
//	{Protocol: 2, Feature: "labeling nodes", Stored: []string{"catalog.LabelNode", "topology.Node.Label"}},
//	{Protocol: 2, Feature: "the encoding Gorilla", Segments: 1 << codec.Gorilla},
//
// TestFeatureGates fails for an addition without a gate. See docs/internals/extending.md#a-change-of-a-stored-format.
var FeatureGates = []FeatureGate{
	{Protocol: 2, Feature: "recording a leap of the clock", Stored: []string{"catalog.metaRecord.LeapFrom"}},
	{Protocol: 2, Feature: "inherited snapshot properties", Stored: []string{"mvcc.Commit.Inherited"}},
	{Protocol: 2, Feature: "the check of replaced tables", Stored: []string{"catalog.CommitSegments.Name"}},
	{Protocol: 2, Feature: "a quota", Stored: []string{"catalog.SetQuota", "catalog.Quota"}},
	{Protocol: 2, Feature: "packing large commits", Stored: []string{"catalog.CommandPart.IsPacked"}},
	{
		Protocol: 2,
		Feature:  "the check of read sets",
		Stored: []string{
			"catalog.Validation", "catalog.Transaction.Validations", "catalog.CommitSegments.Validations",
			"catalog.CommitSegments.IsDerived", "mvcc.Commit.LastDerived",
		},
	},
	{
		Protocol: 2,
		Feature:  "enforcing UNIQUE and foreign keys",
		Stored: []string{
			"fault.Error.Constraint",
			"wire.Index.NotEnforced", "wire.Index.EnforcedSince", "wire.ForeignKey.NotEnforced",
			"wire.ForeignKey.EnforcedSince", "wire.AlterConstraint", "catalog.AlterTable.AlterConstraint",
			"catalog.AlterTable.ValidateConstraint", "catalog.Transaction.HasResult",
			"purges.Erasure.Orphans", "wire.PurgeReceipt.Orphans", "wire.PurgeOrphans",
		},
	},
	{
		Protocol: ScrubBudgetProtocol,
		Feature:  "a budget for verification",
		Stored: []string{
			"wire.Schedule.VerifyBytes", "catalog.SetSchedule.VerifyBytes", "wire.ScheduleScrub",
			"wire.ScheduleState.Scrub", "catalog.NoteScheduledRun.Scrub",
		},
	},
	{
		Protocol: 2,
		Feature:  "unique version numbers",
		Stored: []string{
			"mvcc.Commit.Skipped", "catalog.formerTable", "catalog.metaRecord.FormerTables",
			"catalog.savedFormerTable",
		},
	},
	{
		Protocol: 2,
		Feature:  "tombstones that outlast their versions",
		Stored: []string{
			"retention.Mark", "catalog.tableRecord.TombstoneMark", "catalog.MergeTombstones", "catalog.tombstoneMerge",
			"catalog.tableRecord.TombstoneMerges",
		},
	},
	{
		Protocol: RewriteProtocol,
		Feature:  "rewriting a table's rows",
		Stored: []string{
			"catalog.BeginRewrite", "catalog.FinishRewrite", "catalog.FailRewrite", "catalog.Rewrite",
			"catalog.tableRecord.Rewrite", "tabledef.TableDefinition.Layout", "mvcc.Layout", "mvcc.FormerSort",
			"catalog.AlterTable.SortBy", "catalog.AlterTable.CancelRewrite", "catalog.AlterTable.IndexesOldRows",
			"wire.Widen.Rewrites", "wire.Widen.Using", "catalog.RewriteChange",
		},
	},
	{
		Protocol: PurgedKeysProtocol,
		Feature:  "purging the earlier rows of a key",
		Stored:   []string{"purges.PurgedKeys", "purges.Erasure.Keys", "purges.Target.ErasesByKey"},
	},
	{Protocol: LoadIDProtocol, Feature: "numbering loads", Stored: []string{"catalog.ReserveLoads"}},
}

// FeatureGate keeps one feature out of the Raft log, snapshots, segments and vaults of clusters with an older protocol.
type FeatureGate struct {
	Protocol Protocol // the first that allows the feature
	Feature  string   // the subject of an error message

	// Stored names the feature's new structs, as "package.Type", and its new fields in older structs, as
	// "package.Type.Field". A zero value does not use the feature, so a new field needs the JSON option omitzero.
	Stored []string

	// Segments has the feature's bits in segment files.
	Segments format.Features
}

// Gates is a set of feature gates.
type Gates []FeatureGate

// ClosedGates returns the features of this build that a cluster with the protocol p must not write.
func (p Protocol) ClosedGates() (closed Gates) {
	for _, g := range FeatureGates {
		if g.Protocol > p {
			closed = append(closed, g)
		}
	}
	return closed
}

// SegmentFeatures returns the value of format.Options.Allowed for a cluster with the protocol p.
func (p Protocol) SegmentFeatures() (allowed format.Features) {
	for _, g := range FeatureGates {
		if g.Protocol <= p {
			allowed |= g.Segments
		}
	}
	return allowed
}

// CheckWritable returns fault.Unsupported if a value that is about to be stored uses a feature of a protocol after p.
// It inspects the value only between an upgrade and its finalization.
func (p Protocol) CheckWritable(value any) error {
	closed := p.ClosedGates()
	if len(closed) == 0 {
		return nil
	}
	g := gateUsedBy(closed, reflect.ValueOf(value))
	if g == nil {
		return nil
	}
	return fault.Errorf(fault.Unsupported, "%s needs protocol %d; the cluster uses %d until its upgrade is finalized",
		g.Feature, g.Protocol, p).
		WithHint("upgrade all nodes, then: tarn cluster finalize")
}

// Of returns the gate that has a name in FeatureGate.Stored, or nil.
func (all Gates) Of(name string) *FeatureGate {
	for i := range all {
		if slices.Contains(all[i].Stored, name) {
			return &all[i]
		}
	}
	return nil
}

// gateUsedBy returns a gate whose feature a value uses, or nil. It follows the fields that encoding/json follows.
// As a method, it would make each importer compile the generic iterators of reflect.Value.
func gateUsedBy(all Gates, v reflect.Value) *FeatureGate {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return gateUsedBy(all, v.Elem())
	case reflect.Struct:
		return gateUsedByStruct(all, v)
	case reflect.Slice, reflect.Array, reflect.Map:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return nil
		}
		for _, item := range v.Seq2() {
			if g := gateUsedBy(all, item); g != nil {
				return g
			}
		}
	}
	return nil
}

func gateUsedByStruct(all Gates, v reflect.Value) *FeatureGate {
	typ := v.Type()
	if g := all.Of(typ.String()); g != nil {
		return g
	}
	for i := range v.NumField() {
		field := typ.Field(i)
		isStored := (field.IsExported() || field.Anonymous) && field.Tag != `json:"-"`
		if !isStored || v.Field(i).IsZero() {
			continue
		}
		if g := all.Of(typ.String() + "." + field.Name); g != nil {
			return g
		}
		if g := gateUsedBy(all, v.Field(i)); g != nil {
			return g
		}
	}
	return nil
}
