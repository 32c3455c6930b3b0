package iceberg

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/zeebo/xxh3"
)

// mainBranch is the only branch. All other references are tags, which are Tarn's named versions.
const mainBranch = wire.MainBranch

type refJSON struct {
	ID           int64  `json:"snapshot-id"`
	Type         string `json:"type"`
	MaxAgeMillis int64  `json:"max-ref-age-ms,omitempty"` // from the time of the snapshot
}

// refsAt returns the references as of a version.
func (t *Table) refsAt(version int64) map[string]refJSON {
	refs := map[string]refJSON{}
	for _, n := range t.Named {
		i, isListed := t.findCommit(t.headAt(n.Version))
		if !isListed || n.Version > version {
			continue
		}
		tag := refJSON{ID: t.currentID(n.Version), Type: "tag"}
		if !n.Until.IsZero() {
			tag.MaxAgeMillis = max(1, n.Until.UnixMilli()-t.Commits[i].Time.UnixMilli())
		} else if t.Options.Properties[refAgeProperty] != "" { // expire_snapshots would otherwise drop the name
			tag.MaxAgeMillis = math.MaxInt64
		}
		refs[n.Name] = tag
	}
	if id := t.currentID(version); id != 0 {
		refs[mainBranch] = refJSON{ID: id, Type: "branch"}
	}
	return refs
}

// RefsHash changes with the tags and the expired snapshots, which change the metadata without a new version.
func (t *Table) RefsHash() uint64 { return xxh3.HashString(fmt.Sprint(t.Named, t.Expired)) }

func (o *outcome) setRef(u update) error {
	switch {
	case u.Ref == mainBranch && u.RefType == "tag":
		return invalid("main is a branch, and cannot be a tag")
	case u.Ref == mainBranch && (u.MaxSnapshotAge != 0 || u.MinSnapshots != 0):
		return unsupported("retention settings on a branch; set the table properties %s and %s",
			wire.SnapshotAgeProperty, wire.SnapshotCountProperty)
	case u.Ref == mainBranch:
		o.main = u.RefTo
		o.isReset = o.isReset || o.snapshots == nil
	case u.RefType == "tag":
		o.tags[u.Ref] = &u
	default:
		return unsupported("branches, such as %.80q; a clone is the closest feature: tarn table clone", u.Ref)
	}
	return nil
}

func (o *outcome) removeRef(name string) {
	if name == mainBranch {
		o.isReplace = true
		o.main = 0
	} else {
		o.tags[name] = nil
	}
}

// tagChanges returns the changes of named versions. A tag that moves is dropped first.
func (o *outcome) tagChanges() (all []wire.NameVersion, _ error) {
	t := o.table
	refs := t.refsAt(t.Newest())
	for _, name := range slices.Sorted(maps.Keys(o.tags)) {
		if _, exists := refs[name]; exists {
			all = append(all, wire.NameVersion{Name: name, Drop: true})
		}
		u := o.tags[name]
		if u == nil {
			continue
		}
		version, err := t.readableVersion(u.RefTo)
		if err != nil {
			return nil, err
		}

		tag := wire.NameVersion{Name: name, At: expr.At{Version: version}}
		age := cmp.Or(u.MaxRefAge, t.Options.Properties.With(o.properties).Int(refAgeProperty))
		if age != 0 && age < time.Duration(math.MaxInt64).Milliseconds() {
			tag.Until = t.TimeOf(version).Add(time.Duration(age) * time.Millisecond)
		}
		all = append(all, tag)
	}
	return all, nil
}

// checkRefs rejects a tag on a snapshot of the same commit, whose version is not known yet, and the removal of main
// unless it is part of a replacement.
func (o *outcome) checkRefs() error {
	if o.isReplace && o.schema == nil && o.main == 0 {
		return invalid("the branch main cannot be removed; to delete all rows, truncate or replace the table")
	}
	for name, u := range o.tags {
		if u != nil && slices.ContainsFunc(o.snapshots, func(s snapshot) bool { return s.ID == u.RefTo }) {
			return unsupported("the tag %.80q in the commit that adds its snapshot; create the tag afterwards", name)
		}
	}
	return nil
}

// readableVersion returns the version of a snapshot that is retained, and that no engine has expired.
func (t *Table) readableVersion(snapshot int64) (int64, error) {
	version, found := t.versionOf(snapshot)
	if !found || t.isExpired(version) || !t.isSnapshot(version) {
		return 0, invalid("table %q does not retain the snapshot %d", t.Name, snapshot)
	}
	return version, nil
}

// expiredVersions returns the versions of the removed snapshots, each with the unlisted versions before it. The
// snapshot that gave the table its rows stays, because it would still be current without Tarn's merges.
func (o *outcome) expiredVersions() (all []wire.VersionRange) {
	t := o.table
	current := t.lastRowChange()
	changesRows := o.main != 0 && o.main != t.currentID(t.Newest())
	previous := int64(0)
	for _, c := range t.Commits {
		isCurrent := !changesRows && (c.Version >= current || c.Version == t.headAt(current))
		if o.removed[t.currentID(c.Version)] && !isCurrent {
			all = append(all, wire.VersionRange{First: previous + 1, Last: c.Version})
		}
		if t.headAt(c.Version) != 0 {
			previous = c.Version
		}
	}
	return all
}
