package wire

import (
	"time"

	"github.com/tarnlake/tarn/api/credential"
)

// Actions on storage tiers.
var (
	ActionTiers = declare[GetTable, TierList]("tarn.tier.list", credential.Reader, retry,
		"show the current and target tiers of a table")
	ActionTierReport = declare[None, TierReport]("tarn.tier.report", credential.Reader, retry,
		"show the storage cost of each table")
)

// TierPlace summarizes the segments of a partition that have the same current tier and target tier.
type TierPlace struct {
	Table     string    `json:"table"`
	Partition string    `json:"partition,omitempty"` // such as country=SE; "" for a table without partitions
	Newest    time.Time `json:"newest,omitzero"`     // of the newest row
	Segments  int       `json:"segments"`
	Rows      int64     `json:"rows"`
	Bytes     int64     `json:"bytes"` // of one copy, without parity
	Tier      string    `json:"tier"`
	Target    string    `json:"target"`            // target tier; equals Tier if the segments stay
	Reason    string    `json:"reason"`            // why the policy chooses the target
	Until     time.Time `json:"until,omitzero"`    // when the target changes with age; zero: never
	Expired   bool      `json:"expired,omitempty"` // all of its rows are to be deleted
	Saves     float64   `json:"saves,omitempty"`   // monthly saving after the move to Target
}

// TierList has a table's storage policy, and the current and target tiers of its partitions.
type TierList struct {
	Policy string      `json:"policy,omitempty"`
	Places []TierPlace `json:"places"`
	Rate   int64       `json:"rate,omitempty"` // of moves to a node, in bytes per second
}

// TierShare is a table's storage use and cost on one tier.
type TierShare struct {
	Table      string  `json:"table"` // "": rows of older versions and of dropped tables
	Tier       string  `json:"tier"`
	Data       int64   `json:"data"`       // bytes of one copy of the rows
	Redundancy int64   `json:"redundancy"` // bytes of parity and further copies
	Cost       float64 `json:"cost"`       // for a month, by the prices of the disks
}

// TierReport has the storage use and monthly cost of each table on each tier.
type TierReport struct {
	Shares []TierShare `json:"shares"`
	Hot    float64     `json:"hot"` // monthly cost if all data were on the fastest tier

	// Prices has the mean price per TB and month of each tier's disks. Disks without a price do not count.
	Prices map[string]float64 `json:"prices,omitempty"`

	Free []string `json:"free,omitempty"` // ids of disks without a price
}
