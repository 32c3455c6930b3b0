package wire

import (
	"time"

	"github.com/tarnlake/tarn/client/credential"
)

// Actions on storage tiers.
var (
	ActionTiers      = declare[GetTable, TierList]("tarn.tier.list", credential.Reader, retry, "show the current and target tiers of a table")
	ActionTierReport = declare[None, TierReport]("tarn.tier.report", credential.Reader, retry, "show the storage cost of each table")
)

// TierPlace is the segments of a partition that are on one tier and belong on one tier.
type TierPlace struct {
	Table     string    `json:"table"`
	Partition string    `json:"partition,omitempty"` // such as country=SE; "" for a table without partitions
	Newest    time.Time `json:"newest,omitzero"`     // of the newest row
	Segments  int       `json:"segments"`
	Rows      int64     `json:"rows"`
	Bytes     int64     `json:"bytes"` // of one copy, without parity
	Tier      string    `json:"tier"`
	Target    string    `json:"target"`            // the tier where it belongs; Tier if it stays
	Reason    string    `json:"reason"`            // why it belongs there
	Until     time.Time `json:"until,omitzero"`    // when its age changes that; zero: never
	Expired   bool      `json:"expired,omitempty"` // all of its rows are to be deleted
	Saves     float64   `json:"saves,omitempty"`   // in a month, once it is on Target
}

// TierList is the answer to ActionTiers.
type TierList struct {
	Policy string      `json:"policy,omitempty"`
	Places []TierPlace `json:"places"`
	Rate   int64       `json:"rate,omitempty"` // of moves to a node, in bytes per second
}

// TierShare is the storage of a table on a tier.
type TierShare struct {
	Table      string  `json:"table"` // "": rows of older versions and of dropped tables
	Tier       string  `json:"tier"`
	Data       int64   `json:"data"`       // bytes of one copy of the rows
	Redundancy int64   `json:"redundancy"` // bytes of parity and further copies
	Cost       float64 `json:"cost"`       // for a month, by the prices of the disks
}

// TierReport is the answer to ActionTierReport.
type TierReport struct {
	Shares []TierShare `json:"shares"`
	Hot    float64     `json:"hot"` // what all of it would cost on the fastest tier

	// Prices are those of a TB and month by tier: the means of its disks that have a price.
	Prices map[string]float64 `json:"prices,omitempty"`

	Free []string `json:"free,omitempty"` // ids of disks without a price
}
