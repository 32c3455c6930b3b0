// Package foreignkey checks foreign keys on the difference between two catalog states, so one check serves every way of
// writing:
//
//	trial := catalog.Try(ctx, newest, cmd)
//	validations, err := checker.Check(trial.In(ctx), trial.State().ReferencesSince(newest))
//
// The added rows of a child need a parent. A removed row of a parent must have no child, unless an added row has its
// key. A write is proposed with the validations, so the catalog rejects it if a concurrent commit may have changed the
// answer. See docs/internals/writes.md#foreign-keys.
package foreignkey

import (
	"context"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/keys"
)

// Checker reads rows with the rights of its node. The context of each call must have the transaction whose state has
// the changes. It is safe for concurrent use.
type Checker struct {
	Commits *commit.Committer
	Memory  func() int64 // for keys, in bytes
}

// Check returns the first violation of the keys, or else the validations for the commit of the change.
func (c *Checker) Check(ctx context.Context, references []catalog.Reference) (all []catalog.Validation, _ error) {
	validate := func(t *catalog.Snapshot, against mvcc.RowChanges) {
		if t == nil {
			return
		}
		i := slices.IndexFunc(all, func(v catalog.Validation) bool { return v.Table == t.ID })
		if i < 0 {
			i = len(all)
			all = append(all, catalog.Validation{Table: t.ID, Version: t.Version, IsOfForeignKeys: true})
		}
		all[i].Against |= against
	}

	for _, r := range references {
		if !r.NeedsCheck() {
			continue
		}
		needsParents, err := c.checkChildren(ctx, r)
		if err != nil {
			return nil, err
		}
		dropsKeys, err := c.checkParents(ctx, r)
		if err != nil {
			return nil, err
		}

		var inChild, inParent mvcc.RowChanges
		if dropsKeys || r.IsNew {
			inChild = mvcc.Additions
		}
		if needsParents {
			inParent = mvcc.Deletions
		}
		validate(r.Child.Before, inChild)
		validate(r.Parent.Before, inParent)
	}
	return all, nil
}

// checkChildren rejects an added row without a parent. needsParents reports whether it has found any parent.
func (c *Checker) checkChildren(ctx context.Context, r catalog.Reference) (needsParents bool, _ error) {
	if !r.IsNew && !r.AddsChildren {
		return false, nil
	}
	if r.IsNew {
		r.Child.Before = nil
	}
	added, removed, err := c.difference(ctx, r.Child)
	if err != nil {
		return false, err
	}

	report := c.reportOf(ctx, r)
	children := &comparison{
		Checker:      c,
		rows:         added,
		columns:      r.Key.Columns,
		other:        r.Parent.After,
		otherColumns: r.Key.Referenced,
	}
	if r.Key.MatchFull {
		children.onMixed = report.mixedNulls()
	}
	err = children.eachChunk(ctx, func(chunk *chunk) error {
		// As in PostgreSQL, an update that keeps the key needs no parent, because the row may be an older orphan.
		if err := chunk.clearIn(ctx, removed); err != nil || chunk.isDone() {
			return err
		}
		needsParents = true
		err := chunk.search.Each(ctx, r.Parent.After, func(_ *catalog.Segment, found []keys.Match) error {
			for _, m := range found {
				chunk.isCleared[m.Key] = true
			}
			return nil
		})
		if err != nil || chunk.isDone() {
			return err
		}
		return chunk.explain(ctx, uint32(slices.Index(chunk.isCleared, false)), report.missingParent)
	})
	return needsParents, err
}

// checkParents rejects a removed key that has a child. dropsKeys reports whether any key may be gone.
func (c *Checker) checkParents(ctx context.Context, r catalog.Reference) (dropsKeys bool, _ error) {
	if !r.DropsParents || r.Child.After.Commit.TotalRows == 0 {
		return r.DropsParents, nil
	}
	added, removed, err := c.difference(ctx, r.Parent)
	if err != nil {
		return false, err
	}
	return c.eachOrphan(ctx, r, added, removed, func(in *chunk, _ *catalog.Segment, m keys.Match) error {
		return in.explain(ctx, m.Key, c.reportOf(ctx, r).remainingChild)
	})
}

// eachOrphan calls visit for each child of a key that removed parents have, and added parents lack.
func (c *Checker) eachOrphan(
	ctx context.Context, r catalog.Reference, added, removed Rows,
	visit func(*chunk, *catalog.Segment, keys.Match) error,
) (dropsKeys bool, _ error) {
	err := c.withChildren(removed, r.Child.After, r.Key).eachChunk(ctx, func(chunk *chunk) error {
		if err := chunk.clearIn(ctx, added); err != nil || chunk.isDone() {
			return err
		}
		dropsKeys = true
		return chunk.search.Each(ctx, r.Child.After, func(seg *catalog.Segment, found []keys.Match) error {
			for _, m := range found {
				if chunk.isCleared[m.Key] {
					continue
				}
				if err := visit(chunk, seg, m); err != nil {
					return err
				}
			}
			return nil
		})
	})
	return dropsKeys, err
}

func (c *Checker) withChildren(parents Rows, child *catalog.Snapshot, k wire.ForeignKey) *comparison {
	return &comparison{Checker: c, rows: parents, columns: k.Referenced, other: child, otherColumns: k.Columns}
}

// CountChildren returns how many rows of a table refer to some live rows through its key k.
func (c *Checker) CountChildren(
	ctx context.Context, parents Rows, child *catalog.Snapshot, k wire.ForeignKey,
) (rows int64, _ error) {
	err := c.withChildren(parents, child, k).eachChunk(ctx, func(chunk *chunk) error {
		return chunk.search.Each(ctx, child, func(_ *catalog.Segment, found []keys.Match) error {
			rows += int64(len(found))
			return nil
		})
	})
	return rows, err
}

// Triggered returns the children that the key's ON DELETE CASCADE or SET NULL must change after a write to the parent.
// It rejects a write that meets RESTRICT, or that needs any other action.
func (c *Checker) Triggered(ctx context.Context, r catalog.Reference, effect catalog.RowEffect) (Rows, error) {
	children := Rows{Table: r.Child.After}
	event, action := "DELETE", r.Key.OnDelete
	switch {
	case effect.Changes(r.Key): // even if the write deletes rows, too: its removed keys may have either cause
		event, action = "UPDATE", r.Key.OnUpdate
	case !effect.Deletes:
		action = ""
	}
	if action == "" || !r.DropsParents || r.Child.After.Commit.TotalRows == 0 {
		return children, nil
	}

	isSupported := event == "DELETE" && (action == "CASCADE" || action == "SET NULL")
	added, removed, err := c.difference(ctx, r.Parent)
	if err != nil {
		return children, err
	}
	mayMoveKeys := event == "UPDATE" && max(added.Len(), removed.Len()) > 1
	if mayMoveKeys { // a key that returns in another row triggers the action, too
		removed, err = c.withChangedKey(ctx, added, removed, r.Key, effect)
		if err != nil {
			return children, err
		}
		added.Parts = nil
	}

	found := map[catalog.SegmentID]*roaring.Bitmap{}
	_, err = c.eachOrphan(ctx, r, added, removed, func(in *chunk, seg *catalog.Segment, m keys.Match) error {
		switch {
		case !action.ChangesRows():
			return in.explain(ctx, m.Key, c.reportOf(ctx, r).remainingChild)
		case !isSupported:
			return c.reportOf(ctx, r).unsupported("ON " + event + " " + string(action))
		case found[seg.ID] == nil:
			found[seg.ID] = roaring.New()
			children.Parts = append(children.Parts, Part{seg, found[seg.ID]})
		}
		found[seg.ID].Add(m.Row)
		return nil
	})
	return children, err
}
