package bucket

import (
	"cmp"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// reserve is an internal change that returns a content id as Object.Content, for content that is staged before its
// commit.
const reserve wire.ObjectOp = "reserve"

// change is one wire.ObjectChange with the request that it belongs to.
type change struct {
	*wire.ObjectChange
	*request
}

// keys returns the keys that the change writes.
func (c change) keys() []string {
	if c.Op == wire.RenameObject {
		return []string{c.From, c.Object.Key}
	}
	return []string{c.Object.Key}
}

// apply applies a change to the draft. With a refusal, the draft is unchanged. Rights are checked before anything that
// reveals a row.
func (d *draft) apply(c change) (*row, wire.Refusal) {
	switch c.Op {
	case reserve:
		return &row{Object: wire.Object{Content: d.nextSequence()}}, ""
	case recoverVersion:
		return nil, d.recoverVersion(c)
	case wire.PutObject:
		return d.putObject(c)
	case wire.DeleteObject:
		if c.Version != nil {
			return d.deleteVersion(c)
		}
		return d.deleteCurrent(c)
	case wire.RenameObject:
		return d.rename(c)
	case wire.SetMetadata:
		return d.setMetadata(c)
	case wire.CreateUpload:
		return d.createUpload(c)
	case wire.PutPart, wire.CompleteUpload, wire.AbortUpload:
		return d.changeUpload(c)
	}
	return d.update(c)
}

// newObject returns the row for the attributes that a client may set.
func (d *draft) newObject(o *wire.Object) *row {
	return &row{Object: wire.Object{
		Key: o.Key, Size: o.Size, ETag: o.ETag, Checksum: o.Checksum, Modified: d.now, ContentType: o.ContentType,
		Metadata: o.Metadata, Tags: o.Tags, Headers: o.Headers, Retention: o.Retention, LegalHold: o.LegalHold,
	}}
}

func (d *draft) putObject(c change) (*row, wire.Refusal) {
	next := d.newObject(&c.Object)
	current := first(d.rows(d.objects, next.Key))
	if refusal := cmp.Or(d.checkLock(c, next), d.admit(c, current, next)); refusal != "" {
		return nil, refusal
	}
	next.Sequence = d.nextSequence()
	d.addContent(c, next)
	d.supersede(current, next)
	return next, ""
}

// admit checks whether next may become the current version of its key. current may be nil.
func (d *draft) admit(c change, current, next *row) wire.Refusal {
	switch {
	case !c.Permit.allows(d.request, d.objects, wire.Insert, nil, next):
		return wire.AccessDenied
	case current != nil && !c.If.Absent && !c.Permit.allows(d.request, d.objects, wire.Update, current, next):
		return wire.AccessDenied
	}
	return check(c.If, current)
}

// checkLock checks the retention and the legal hold of a new row. Like a later change of them, they need the privilege
// UPDATE.
func (d *draft) checkLock(c change, r *row) wire.Refusal {
	switch {
	case r.Retention.Mode == "" && r.LegalHold == "":
		return ""
	case !c.Permit.allows(d.request, d.objects, wire.Update, r, r):
		return wire.AccessDenied
	case d.ObjectLock == nil:
		return wire.NoObjectLock
	}
	return ""
}

// check evaluates preconditions. r may be nil.
func check(want wire.Conditions, r *row) wire.Refusal {
	switch {
	case r == nil && want != wire.Conditions{Absent: want.Absent}:
		return wire.NoSuchKey
	case r == nil:
		return ""
	case want.Absent,
		want.ETag != "" && want.ETag != "*" && want.ETag != r.ETag,
		want.Size != nil && *want.Size != r.Size,
		!want.Modified.IsZero() && want.Modified.Unix() != r.Modified.Unix(),
		want.MetadataHash != "" && want.MetadataHash != r.MetadataHash(),
		want.Sequence != 0 && want.Sequence != r.Sequence:
		return wire.PreconditionFailed
	}
	return ""
}

// addContent gives a new row the content of its request.
func (d *draft) addContent(c change, r *row) {
	r.Content = cmp.Or(c.Reserved, r.Sequence)
	d.addChunks(c, r.Content)
}

func (d *draft) addChunks(c change, content int64) {
	if c.Staged != nil {
		d.staged = append(d.staged, c.Staged)
	} else if len(c.content) > 0 {
		d.newChunks = append(d.newChunks, chunk{content: content, data: c.content})
	}
	d.hasContent[c.Object.Key] = true
}

// supersede makes an object or a delete marker the latest version of its key. current may be nil.
//
//	versioning   next is      the current version        an older null version
//	never        null         is destroyed               does not exist
//	enabled      a version    becomes noncurrent         stays
//	suspended    null         is destroyed if it is null is destroyed
func (d *draft) supersede(current, next *row) {
	isVersioned := d.Versioning == wire.VersioningEnabled
	switch {
	case current == nil:
	case current.Version == 0 && !isVersioned:
		d.destroy(current)
	default:
		d.remove(current)
		d.insert(d.versions, current)
	}
	if d.Versioning == wire.VersioningSuspended {
		d.destroy(withVersion(d.rows(d.versions, next.Key), 0))
	}
	if isVersioned {
		next.Version = next.Sequence
	}

	if next.IsDeleteMarker {
		d.insert(d.versions, next)
		return
	}
	if lock := d.ObjectLock; lock != nil && lock.Mode != "" && next.Retention.Mode == "" {
		next.Retention = wire.Retention{Mode: lock.Mode, Until: d.now.AddDate(lock.Years, 0, lock.Days)}
	}
	d.insert(d.objects, next)
}

// mayUse reports whether the caller may apply a command to a row. For a missing row the policy must allow the key, so
// that a refusal does not tell whether a hidden key exists.
func (d *draft) mayUse(c change, command wire.Privileges, r *row) bool {
	return c.Permit.allows(d.request, d.objects, command, cmp.Or(r, d.newObject(&wire.Object{Key: c.Object.Key})), nil)
}

func (d *draft) deleteCurrent(c change) (*row, wire.Refusal) {
	current := first(d.rows(d.objects, c.Object.Key))
	if !d.mayUse(c, wire.Delete, current) {
		return nil, wire.AccessDenied
	}
	if refusal := check(c.If, current); refusal != "" {
		return nil, refusal
	}
	if d.Versioning == "" {
		d.destroy(current)
		return nil, ""
	}
	marker := d.newMarker(c.Object.Key)
	d.supersede(current, marker)
	return marker, ""
}

func (d *draft) newMarker(key string) *row {
	return &row{Object: wire.Object{Key: key, Modified: d.now, Sequence: d.nextSequence(), IsDeleteMarker: true}}
}

// rename moves the current version of c.From to another key, with its content. It needs SELECT on the source, because
// the caller could otherwise move an object to a key that it may read.
func (d *draft) rename(c change) (*row, wire.Refusal) {
	source := first(d.rows(d.objects, c.From))
	checked := cmp.Or(source, d.newObject(&wire.Object{Key: c.From}))
	switch {
	case !d.mayUse(c, wire.Select, checked) || !d.mayUse(c, wire.Delete, checked):
		return nil, wire.AccessDenied
	case source == nil:
		return nil, wire.NoSuchKey
	case check(c.IfFrom, source) != "":
		return nil, wire.PreconditionFailed
	}

	next := d.newObject(&source.Object)
	next.Key = c.Object.Key
	next.Content = source.Content
	next.Parts = source.Parts
	next.OriginallyModified = source.Uploaded()
	next.Retention = wire.Retention{} // the bucket's default applies, as to any new version
	if len(c.Object.Metadata) > 0 {
		next.Metadata = c.Object.Metadata
	}
	current := first(d.rows(d.objects, next.Key))
	if refusal := d.admit(c, current, next); refusal != "" {
		return nil, refusal
	}
	if d.isLocked(c, source) || (current != nil && d.isLocked(c, current)) {
		return nil, wire.ObjectLocked
	}

	d.remove(source)
	// The latest version of a key without a current version must be a delete marker.
	if older := latest(d.rows(d.versions, c.From)); older != nil && !older.IsDeleteMarker {
		d.supersede(nil, d.newMarker(c.From))
	}
	next.Sequence = d.nextSequence()
	d.supersede(current, next)
	return next, ""
}

// setMetadata replaces the user metadata of a version. It needs SELECT, because it returns the whole row.
func (d *draft) setMetadata(c change) (*row, wire.Refusal) {
	old, refusal := d.version(c)
	switch {
	case !d.mayUse(c, wire.Select, old) || !d.mayUse(c, wire.Update, old):
		return nil, wire.AccessDenied
	case refusal != "":
		return old, refusal
	case check(c.If, old) != "":
		return nil, wire.PreconditionFailed
	case d.isLocked(c, old):
		return nil, wire.ObjectLocked
	}

	next := *old
	next.Metadata = c.Object.Metadata
	if !c.Permit.allows(d.request, d.objects, wire.Update, nil, &next) {
		return nil, wire.AccessDenied
	}
	d.remove(old)
	d.insert(old.table, &next)
	return &next, ""
}

func (d *draft) version(c change) (*row, wire.Refusal) {
	return versionOf(c.Version, func(t *catalog.Snapshot) []*row { return d.rows(t, c.Object.Key) }, d.bucket)
}

// deleteVersion destroys a version or a delete marker. The next older version may become current.
func (d *draft) deleteVersion(c change) (*row, wire.Refusal) {
	old, _ := d.version(c)
	switch {
	case !d.mayUse(c, wire.Delete, old):
		return nil, wire.AccessDenied
	case old == nil:
		return nil, wire.NoSuchVersion
	case check(c.If, old) != "" || (c.If.Noncurrent && old.table == d.objects):
		return nil, wire.PreconditionFailed
	case d.isLocked(c, old):
		return nil, wire.ObjectLocked
	}

	d.destroy(old)
	if len(d.rows(d.objects, old.Key)) == 0 {
		if next := latest(d.rows(d.versions, old.Key)); next != nil && !next.IsDeleteMarker {
			d.remove(next)
			d.insert(d.objects, next)
		}
	}
	return &row{Object: wire.Object{Key: old.Key, Version: old.Version, IsDeleteMarker: old.IsDeleteMarker}}, ""
}

// isLocked reports whether a legal hold or a retention protects a version against the caller.
func (d *draft) isLocked(c change, r *row) bool {
	return r.LegalHold == wire.HoldOn || d.isRetained(c, r)
}

// isRetained reports whether a version's retention binds the caller.
func (d *draft) isRetained(c change, r *row) bool {
	isActive := r.Retention.Mode != "" && (d.isClockWrong || d.now.Before(r.Retention.Until))
	return isActive && (r.Retention.Mode == wire.Compliance || !c.BypassGovernance || !c.Permit.IsOwner)
}

// update changes the tags, retention or legal hold of a version.
func (d *draft) update(c change) (*row, wire.Refusal) {
	old, refusal := d.version(c)
	switch {
	case !d.mayUse(c, wire.Update, old):
		return nil, wire.AccessDenied
	case c.Op != wire.SetTags && d.ObjectLock == nil:
		return nil, wire.NoObjectLock
	case refusal != "":
		return old, refusal
	}

	next := *old
	switch c.Op {
	case wire.SetTags:
		next.Tags = c.Object.Tags
	case wire.SetLegalHold:
		next.LegalHold = c.Object.LegalHold
	case wire.SetRetention:
		next.Retention = c.Object.Retention
	}
	if !extends(next.Retention, old.Retention) && d.isRetained(c, old) {
		return nil, wire.ObjectLocked
	}
	if !c.Permit.allows(d.request, d.objects, wire.Update, nil, &next) {
		return nil, wire.AccessDenied
	}
	d.remove(old)
	d.insert(old.table, &next)
	return &row{Object: wire.Object{Key: old.Key, Version: old.Version}}, ""
}

func extends(next, old wire.Retention) bool {
	return next.Mode == old.Mode && !next.Until.Before(old.Until.Truncate(time.Microsecond))
}
