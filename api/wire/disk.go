package wire

import (
	"time"

	"github.com/tarnlake/tarn/api/credential"
)

// Actions on disks.
var (
	ActionDisks   = declare[None, DiskList]("tarn.disk.list", credential.Reader, retry, "list disks")
	ActionAddDisk = declare[AddDisk, AddedDisk]("tarn.disk.add", credential.Admin, once,
		"add a directory to a node as a disk")
	ActionSetDisk = declare[SetDisk, None]("tarn.disk.set", credential.Admin, once,
		"change the state, tier or cost of a disk")
	ActionReplaceDisk = declare[ReplaceDisk, None]("tarn.disk.replace", credential.Admin, once, "replace a disk")
	ActionScrubDisk   = declare[DiskName, None]("tarn.disk.scrub", credential.Admin, once, "start a scrub of a disk")
	ActionMeasureDisk = declare[DiskName, DiskSpeed]("tarn.disk.bench", credential.Admin, retry, "benchmark a disk")
)

// DiskList lists the disks of the cluster.
type DiskList struct {
	Disks []Disk `json:"disks"`
}

// Disk describes a disk of the cluster.
type Disk struct {
	ID      string    `json:"id"`
	Node    string    `json:"node"` // its name
	Path    string    `json:"path,omitempty"`
	Tier    string    `json:"tier"`
	State   string    `json:"state"`
	Reason  string    `json:"reason,omitempty"` // of the state
	Since   time.Time `json:"since,omitzero"`
	Bytes   int64     `json:"bytes"`           // size of its filesystem
	Free    int64     `json:"free,omitempty"`  // also 0 if its node did not answer
	Used    int64     `json:"used"`            // bytes of shards on this disk
	Cost    float64   `json:"cost,omitempty"`  // per TB and month; 0: unknown
	Slots   int       `json:"slots"`           // slots of placement groups, including those that are moving away
	Missing int       `json:"missing"`         // shards that this disk should have, but does not have yet
	Scrub   *Scrub    `json:"scrub,omitempty"` // nil: its node did not answer

	ReplacedBy string `json:"replaced_by,omitempty"` // id of the disk that replaces this one

	Speed *DiskSpeed `json:"speed,omitempty"` // nil: it was never measured, or its node did not answer
}

// DiskSpeed is the result of a disk benchmark with a single file.
type DiskSpeed struct {
	Write int64     `json:"write"` // bytes per second
	Read  int64     `json:"read"`  // bytes per second, sequential
	Reads int64     `json:"reads"` // reads of 4 KiB per second, 16 at a time
	At    time.Time `json:"at"`
}

// Scrub is the progress of a disk's current scrub, and the result of its last scrub.
type Scrub struct {
	Running          bool      `json:"running"`
	Started          time.Time `json:"started,omitzero"`  // start of the current scrub
	Shards           int64     `json:"shards"`            // number of shards read so far
	Bytes            int64     `json:"bytes"`             // read so far
	Left             int64     `json:"left"`              // bytes that are still to be read
	Bad              int64     `json:"bad"`               // damaged or missing shards found so far
	BadUnrecoverable int64     `json:"bad_unrecoverable"` // number of them that cannot be rebuilt

	Last              time.Time `json:"last,omitzero"` // end of the last scrub
	LastBytes         int64     `json:"last_bytes"`    // bytes that it has read
	LastBad           int64     `json:"last_bad"`
	LastUnrecoverable int64     `json:"last_unrecoverable"`

	Damaged       int64 `json:"damaged"`       // shards that are damaged or missing now
	Unrecoverable int64 `json:"unrecoverable"` // damaged shards that cannot be rebuilt now
}

// DiskName identifies a disk by its id, which may be abbreviated.
type DiskName struct {
	ID string `json:"id"`
}

// SetDisk reactivates, drains, evicts or removes a disk, or changes its tier or cost.
type SetDisk struct {
	ID     string `json:"id"`              // may be abbreviated
	Change string `json:"change"`          // one of the changes below
	Force  bool   `json:"force,omitempty"` // proceed even if rows are lost

	Tier string `json:"tier,omitempty"` // for DiskDescribe: hot, warm, cold or archive; "": as before
	// for DiskDescribe: per TB (10^12 bytes) and month, in any currency; nil: unchanged
	Cost *float64 `json:"cost,omitempty"`
}

// The changes that a SetDisk request can make to a disk.
const (
	DiskUse      = "use"      // the disk accepts shards again
	DiskDrain    = "drain"    // its shards are moved to other disks
	DiskEvict    = "evict"    // the disk is evicted, and its shards are rebuilt on other disks
	DiskDescribe = "describe" // its tier, its cost or both have changed
	DiskRemove   = "remove"   // a disk without shards is removed from the cluster
)

// AddDisk adds a directory as a disk to a running node.
type AddDisk struct {
	Path string `json:"path"`           // absolute, on the node
	Tier string `json:"tier,omitempty"` // hot, warm, cold or archive; empty: hot
	Node string `json:"node,omitempty"` // name or id; empty: the node that receives the call
}

// AddedDisk has the id of a disk that was just added to the cluster.
type AddedDisk struct {
	ID string `json:"id"`
}

// ReplaceDisk moves the shards of a disk to another disk, or rebuilds them there if the old disk has failed.
type ReplaceDisk struct {
	ID   string `json:"id"`             // of the old disk; may be abbreviated
	By   string `json:"by"`             // id of the new disk, or an absolute path to add as a disk
	Node string `json:"node,omitempty"` // node of the path; empty: the old disk's node
}
