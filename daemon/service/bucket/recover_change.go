package bucket

import (
	"cmp"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
)

// recoverVersion is an internal change that adds a version with its original sequence number and content ids; see
// Service.Recover. If ObjectChange.Version is set, it only extends the lock of an existing version.
const recoverVersion wire.ObjectOp = "recover"

// isObsolete reports whether o is a null version that a newer null version supersedes.
func isObsolete(o *wire.Object, rows []*row) bool {
	null := withVersion(rows, 0)
	return o.Version == 0 && null != nil && null.Sequence > o.Sequence
}

// byContent returns an object's parts sorted by content id, which is the sort key of chunks.
func byContent(o *wire.Object) []wire.ObjectPart {
	return slices.SortedFunc(slices.Values(partsOf(o)), func(a, b wire.ObjectPart) int {
		return cmp.Compare(a.Content, b.Content)
	})
}

func (d *draft) recoverVersion(c change) wire.Refusal {
	next := &row{Object: c.Object}
	rows := append(d.rows(d.objects, next.Key), d.rows(d.versions, next.Key)...)
	if known := withSequence(rows, next.Sequence); known != nil {
		d.extendLock(known, next)
		return ""
	}
	if c.Version != nil { // it was deleted meanwhile
		return wire.PreconditionFailed
	}

	replaced := withVersion(rows, next.Version) // only a null version
	isLocked := replaced != nil && (replaced.LegalHold == wire.HoldOn || replaced.Retention.Mode != "")
	mayReplace := !isLocked && !isObsolete(&next.Object, rows)
	if !mayReplace {
		return wire.PreconditionFailed
	}
	hasContent := c.Staged != nil || int64(len(c.content)) == next.Size
	ownsContent := hasContent && !d.isContentTaken(next)
	if !ownsContent {
		return wire.PreconditionFailed
	}

	d.destroy(replaced)
	d.addChunks(c, next.Content)

	if newest := latest(rows); newest != nil && newest.Sequence > next.Sequence {
		d.insert(d.versions, next)
		return ""
	}
	for _, current := range d.rows(d.objects, next.Key) {
		d.remove(current)
		d.insert(d.versions, current)
	}
	d.insert(d.objects, next)
	return ""
}

// extendLock applies the legal hold and the retention of a later row to the same version in the bucket, unless that
// would weaken its lock.
func (d *draft) extendLock(known, later *row) {
	next := *known
	if later.LegalHold == wire.HoldOn {
		next.LegalHold = wire.HoldOn
	}
	becomesCompliance := later.Retention.Mode == wire.Compliance && known.Retention.Mode != wire.Compliance
	if becomesCompliance || known.Retention.Mode == "" || extends(later.Retention, known.Retention) {
		next.Retention = later.Retention
	}
	if known.ETag == later.ETag && (next.LegalHold != known.LegalHold || next.Retention != known.Retention) {
		d.remove(known)
		d.insert(known.table, &next)
	}
}

// isContentTaken reports whether another row has one of the content ids of a recovered version.
func (d *draft) isContentTaken(r *row) bool {
	return slices.ContainsFunc(partsOf(&r.Object), func(part wire.ObjectPart) bool {
		found, _, err := d.s.content(d.ctx, d.chunks).all(part.Content)
		d.err = cmp.Or(d.err, err)
		return len(found) > 0
	})
}
