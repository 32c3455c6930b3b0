package purges

import (
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/tabledef"
)

// Stage is the progress of a purge on the cluster's disks. Each RewriteSegments returns the purge to Rewriting.
type Stage int

// The stages of a purge, in order. See docs/internals/backup.md.
const (
	Rewriting  Stage = iota // the leader rewrites segments, and rebuilds materialized views
	Draining                // each node waits for the queries, transactions and merges that read the replaced segments
	Verifying               // the leader searches the segments that these have written, and inspects the rest
	Compacting              // the manifests are rewritten, because their unused pages have old zone maps
	Cleaning                // nodes delete old files, and rewrite vaults
	Refused                 // final: a legal hold or an object lock has prevented the first rewrite
)

// Erasure identifies the rows that a purge erases, without their values. Its JSON is part of the disk format and of the
// vault format.
type Erasure struct {
	UID     string   `json:"uid"`     // random
	Cluster string   `json:"cluster"` // the cluster to which the table ids belong
	Table   string   `json:"table"`
	Column  string   `json:"column"`
	Field   int32    `json:"field"` // the identity of the column
	Names   []string `json:"names"` // the names that the column has had, oldest first
	Type    string   `json:"type"`  // the type of the column, as schema.ArrowText
	Key     []byte   `json:"key"`
	Hashes  []byte   `json:"hashes"` // for each value, HashBytes of the HMAC-SHA256 of its text

	Lengths     []int    `json:"lengths"`                // the distinct lengths of these texts, sorted
	IsNumber    bool     `json:"is_number,omitempty"`    // the column has a numeric type
	FormerNames []string `json:"former_names,omitempty"` // of the table

	Renamed []Renamed   `json:"renamed,omitempty"` // only for a bucket
	Keys    *PurgedKeys `json:"keys,omitzero"`     // nil: no row is erased by its key

	// Time is the time of the request. DiscardUploads is as in wire.Purge.
	Time           time.Time `json:"time"`
	DiscardUploads bool      `json:"discard_uploads,omitempty"`

	Targets   []Target            `json:"targets"`             // see Erasure.TargetsIn
	Originals []tabledef.Original `json:"originals,omitempty"` // the tables from which the targets were restored

	Orphans []wire.PurgeOrphans `json:"orphans,omitzero"`

	// Repeats is as in wire.PurgeReceipt. A repeated purge concerns only the restored tables.
	Repeats string `json:"repeats,omitempty"`
}

// Renamed identifies an object that was renamed to a purged key, or one of its parts. It is stored because the row with
// that key may be erased first, and because an older backup has only the earlier key.
type Renamed struct {
	Content  int64 `json:"content"`
	Uploaded int64 `json:"uploaded"` // in Unix microseconds; a restored bucket reuses content ids
	Sequence int64 `json:"sequence"` // of the rename; the rows of later renames stay
}

// HashBytes is the size of a value's hash in Erasure.Hashes.
const HashBytes = 16

// Purge is the state of the job that erases rows from all versions and files. It is immutable. Its JSON is part of the
// disk format.
type Purge struct {
	Erasure
	ID        int64     `json:"id"` // purges are numbered from 1
	By        string    `json:"by,omitempty"`
	Requested time.Time `json:"requested"`
	Stripes   int       `json:"stripes,omitempty"`
	Steps     []Step    `json:"steps"`

	Acknowledged []wire.PurgeStep `json:"acknowledged,omitempty"` // the steps, as they were at their acknowledgment

	Stage Stage  `json:"stage"`
	Index uint64 `json:"index"` // the Raft index of the last rewrite or change of the stage

	// Searched is set once no segment on the disks has the rows. Later rows with the same values stay.
	Searched bool `json:"searched,omitempty"`

	// Archived has the archived segments that have yet to be searched, sorted.
	Archived []base.SegmentID `json:"archived,omitempty"`

	// Retired has the replaced files, which stay on the disks until the end of Draining.
	Retired []base.SegmentID `json:"retired,omitempty"`

	// Abandoned has the uncommitted files with the rows, which can no longer be committed.
	Abandoned []base.SegmentID `json:"abandoned,omitempty"`

	// Rebuilt has the first version of each view that lacks the rows.
	Rebuilt map[base.TableID]base.Version `json:"rebuilt,omitempty"`

	// Manifests is the number of the first manifest that lacks the rows.
	Manifests int `json:"manifests,omitempty" hash:"-"`
}

// IsComplete reports whether the catalog has no segment with the rows, not even an archived segment. It ignores
// the views that could not be rebuilt; see FailedPurgesOf.
func (p *Purge) IsComplete() bool { return p.Searched && len(p.Archived) == 0 }

// Enter starts a stage, and reopens the steps that each stage repeats.
func (p *Purge) Enter(stage Stage, index uint64) {
	p.Stage = stage
	p.Index = index
	for i, step := range p.Steps {
		if step.Kind != TableStep && step.Kind != ManualStep {
			p.Steps[i].Done = time.Time{}
			p.Steps[i].Problem = ""
		}
	}
}

// HasTarget reports whether a table is among the targets.
func (e *Erasure) HasTarget(id base.TableID) bool {
	return slices.ContainsFunc(e.Targets, func(t Target) bool { return t.Table == id })
}

// Purges has all purges, oldest first. The slice is shared, so it is replaced instead of changed.
type Purges []*Purge

// Add gives the next id to a new purge, which may be changed until readers can see the result.
func (all Purges) Add(p *Purge) Purges {
	p.ID = int64(len(all) + 1)
	return append(slices.Clip(all), p)
}

// Edit replaces a purge with a copy, which may be changed until readers can see the result.
func (all Purges) Edit(id int64) (Purges, *Purge, error) {
	if id < 1 || id > int64(len(all)) || all[id-1].Stage == Refused {
		return all, nil, fault.Errorf(fault.Conflict, "purge %d does not exist, or was refused", id)
	}

	p := *all[id-1]
	p.Steps = slices.Clone(p.Steps)
	p.Retired = slices.Clip(p.Retired)
	all = slices.Clone(all)
	all[id-1] = &p
	return all, &p, nil
}

// IsAbandoned reports whether a purge has deleted an uncommitted file.
func (all Purges) IsAbandoned(id base.SegmentID) bool {
	return slices.ContainsFunc(all, func(p *Purge) bool { return slices.Contains(p.Abandoned, id) })
}

// RetiredFiles returns the files that no table references, but whose stripes are not garbage yet.
func (all Purges) RetiredFiles() map[base.SegmentID]bool {
	retired := map[base.SegmentID]bool{}
	for _, p := range all {
		for _, id := range p.Retired {
			retired[id] = true
		}
	}
	return retired
}

// FirstCleanManifest returns the number of the first manifest that may stay after the purges that have left Compacting.
func (all Purges) FirstCleanManifest() (first int) {
	for _, p := range all {
		if p.Stage == Cleaning {
			first = max(first, p.Manifests)
		}
	}
	return first
}
