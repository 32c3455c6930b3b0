package group

import (
	"context"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/readset"
	"github.com/tarnlake/tarn/daemon/write/commit"
)

// Statements that change few rows share group commits. Each has read some version, and its rows are located in the
// newest one:
//
//	UPDATE … WHERE id = 1    has read version 7    committed in version 9
//	UPDATE … WHERE id = 2    has read version 8    committed in version 9
//	UPDATE … WHERE id = 1    has read version 8    fault.Conflict, after version 9
//
// See docs/internals/writes.md#conflicts.

// Statement is what a statement's request has besides its new rows.
type Statement struct {
	SchemaID  int    `json:"schema"` // of the version that it has read
	Operation string `json:"operation"`
	Affected  int64  `json:"affected"`   // see ingest.Load.Affected
	KeepsKeys bool   `json:"keeps_keys"` // see ingest.Load.KeepsKeys

	HasLoads bool `json:"has_loads,omitempty"` // the last column of its rows is mvcc.LoadColumn

	// IsDerived is set for an UPDATE or a DELETE. It has changed all rows of its Reads, so it conflicts by row with any
	// other change of them, and only added rows need a check. Assigned has the columns that it sets.
	IsDerived bool           `json:"is_derived,omitempty"`
	Reads     []readset.Read `json:"reads,omitempty"`
	Assigned  []string       `json:"assigned,omitempty"`

	Deleted map[catalog.SegmentID]*roaring.Bitmap `json:"-"` // see forwardedRequest.Deleted
}

// applyStatement adds the effect of a statement to o, or returns an error and leaves o unchanged.
func (k *resolver) applyStatement(ctx context.Context, o *outcome, request int, newest *commit.Places) error {
	deleted, err := newest.Rebase(k.all[request].Statement.Deleted)
	if err != nil {
		return err
	}
	for at, rows := range deleted {
		if o.deleted[at] != nil && o.deleted[at].Intersects(rows) {
			return commit.WriteConflict(k.table, commit.RowsChanged)
		}
	}

	if err := k.validateReads(ctx, o, request); err != nil {
		return err
	}
	if err := k.insert(o, request, deleted); err != nil {
		return err
	}
	for at, rows := range deleted {
		commit.AddRows(o.deleted, at, rows)
	}
	return nil
}

// validateReads returns fault.Conflict if a committed version or an earlier statement of the group may have added rows
// that a statement would have read.
func (k *resolver) validateReads(ctx context.Context, o *outcome, request int) error {
	s := k.all[request].Statement
	if len(s.Reads) == 0 {
		return nil
	}
	for i, earlier := range k.all[:request] {
		if o.errs[i] == nil && s.dependsOn(earlier.Statement.Assigned) {
			return commit.WriteConflict(k.table, "a concurrent statement has changed a column of the condition")
		}
	}
	_, err := k.g.committer.NewValidator(s.Reads).Validate(ctx, k.g.catalog.View())
	return err
}

// dependsOn reports whether the statement's condition has any of the columns. If not, an update of them moves no row
// into the statement's reads.
func (s *Statement) dependsOn(columns []string) (depends bool) {
	for _, r := range s.Reads {
		if r.Filter == nil {
			continue
		}
		expr.Walk(r.Filter.Where, func(e *expr.Expr) bool {
			mentions := func(column string) bool { return ident.Equal(column, e.Name) || ident.Equal(column, e.Table) }
			depends = depends || (e.Op == expr.Column && slices.ContainsFunc(columns, mentions))
			return !depends
		})
	}
	return depends
}

// describeReads tells the catalog what the statements of a draft have read.
func describeReads(d *commit.Draft, all []*Request) {
	hasReads := false
	for _, r := range all {
		if r.Statement != nil {
			d.IsDerived = d.IsDerived || r.Statement.IsDerived
			hasReads = hasReads || len(r.Statement.Reads) > 0
		}
	}
	if hasReads {
		validation := catalog.Validation{Table: d.Table, Version: d.ReadAt, Against: mvcc.DerivedRows}
		d.Validations = append(d.Validations, validation)
	}
}

// affectedBy returns the row counts of the statements among the requests; see catalog.CommitSegments.Affected.
func affectedBy(all []*Request) map[string]int64 {
	rows := map[string]int64{}
	for _, r := range all {
		if r.Statement != nil && r.ID.Producer != "" {
			rows[r.ID.Producer] = r.Statement.Affected
		}
	}
	return rows
}
