package wire

import "github.com/tarnlake/tarn/api/credential"

// Actions on stripes.
var (
	ActionStripes = declare[GetStripes, StripeList]("tarn.stripe.show", credential.Reader, retry,
		"show stripes and the disks of their shards")
	ActionRetry = declare[None, None]("tarn.stripe.retry", credential.Admin, once,
		"retry the rebuild of quarantined shards")
)

// GetStripes requests one stripe by ID, or the stripes of the newest version of Table.
type GetStripes struct {
	ID    string `json:"id,omitempty"` // of the stripe or of one of its segments, or the name of a file
	Table string `json:"table,omitempty"`
	From  string `json:"from,omitempty"` // with Table: only stripes after this id
}

// StripeList lists stripes, sorted by id.
type StripeList struct {
	Stripes []Stripe `json:"stripes"`
	More    bool     `json:"more,omitempty"` // more stripes follow; request them with GetStripes.From
}

// Stripe is a group of segments with the copies or parity shards that protect them.
type Stripe struct {
	ID     string        `json:"id"`
	Scheme string        `json:"scheme"` // number of data and parity shards, such as 4+2
	Group  int           `json:"group"`
	Tier   string        `json:"tier"`
	Spare  int           `json:"spare"` // number of shards that it can lose now; negative: it cannot be read
	Shards []StripeShard `json:"shards"`
}

// StripeShard is one file of a stripe.
type StripeShard struct {
	Slot   int    `json:"slot"`
	Kind   string `json:"kind"`  // data, copy or parity
	State  string `json:"state"` // one of the states below
	Reason string `json:"reason,omitempty"`
	Node   string `json:"node"`           // its name
	Disk   string `json:"disk"`           // disk that should have it
	From   string `json:"from,omitempty"` // disk that has it now, while it is being moved
	File   string `json:"file"`
	Bytes  int64  `json:"bytes"`
	Hash   string `json:"hash"`

	Segment   string `json:"segment,omitempty"` // of data shards and copies
	Table     string `json:"table,omitempty"`   // empty: no version needs the segment
	Partition string `json:"partition,omitempty"`
	Rows      int64  `json:"rows,omitempty"`
	Replaced  bool   `json:"replaced,omitempty"` // only old versions of the table need it
}

// States of a StripeShard.
const (
	ShardPresent     = "present"     // it is on its disk
	ShardAway        = "away"        // its disk or node is not available
	ShardMoving      = "moving"      // it is being moved from another disk
	ShardMissing     = "missing"     // no disk has it, and it will be rebuilt
	ShardQuarantined = "quarantined" // no disk has it, and it could not be rebuilt
)
