package wire

import (
	"time"

	"github.com/tarnlake/tarn/api/credential"
)

// Actions on leases, which keep table versions from expiring while a mount or a gateway serves their files. Package
// internal/client/lease is the client; see docs/internals/catalog.md#leases.
var (
	ActionUpdateLease = declareByGrants[UpdateLease, LeaseState]("tarn.lease.update", credential.Reader, retry,
		"create, change or renew a lease on table versions")
	ActionGatewayLease = declare[UpdateLease, LeaseState]("tarn.gateway.lease", credential.Gateway, retry,
		"create, change or renew a gateway's lease on table versions")
	ActionLeases = declare[None, LeaseList]("tarn.lease.list", credential.Admin, retry,
		"list the leases on table versions")
	ActionEndLease = declare[EndLease, None]("tarn.lease.end", credential.Admin, once,
		"release all table versions of a lease")
)

const (
	// LeaseTimeout is how long a lease lasts without an update, counted while the cluster keeps its leader.
	LeaseTimeout = 5 * time.Minute

	// MaxLeaseChanges limits each list of versions in an UpdateLease.
	MaxLeaseChanges = 2000
)

// TableVersion identifies a version by table id and version number.
type TableVersion struct {
	Table   string `json:"table"`
	Version int64  `json:"version"`
}

// UpdateLease renews a lease, and creates it if necessary. It fails with fault.LimitExceeded, and changes nothing, if
// the user would have too many leases or versions.
type UpdateLease struct {
	ID       string `json:"id"`       // chosen by the client: 16 random hexadecimal digits
	Client   string `json:"client"`   // describes the program for administrators
	Sequence int64  `json:"sequence"` // grows with each update, so that a delayed update is rejected

	Add    []TableVersion `json:"add,omitempty"`
	Remove []TableVersion `json:"remove,omitempty"`
	Close  bool           `json:"close,omitempty"` // deletes the lease
}

// LeaseState is the result of UpdateLease.
type LeaseState struct {
	// FirstSequence belongs to the update that created the lease. If it changes, the lease has timed out in between.
	FirstSequence int64 `json:"first_sequence"`

	// Ends counts how often an administrator has released all versions.
	Ends int `json:"ends,omitempty"`

	// Missing has the versions of UpdateLease.Add that do not exist, or that the caller may not read.
	Missing []TableVersion `json:"missing,omitempty"`
}

// EndLease releases all versions of a lease. Its client leases only the versions that are used afterwards.
type EndLease struct {
	ID string `json:"id"`
}

// Lease describes a lease for administrators.
type Lease struct {
	ID       string    `json:"id"`
	User     string    `json:"user"`
	Client   string    `json:"client"`
	Renewed  time.Time `json:"renewed"`
	Tables   int64     `json:"tables"`
	Versions int64     `json:"versions"`

	// Bytes is the size of the leased files that their tables no longer have, without copies and parity. Retention or
	// other leases may keep the same files.
	Bytes int64 `json:"bytes"`
}

// LeaseList has the leases that keep any version.
type LeaseList struct {
	Leases []Lease `json:"leases"`
}
