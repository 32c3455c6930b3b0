// Package legal has the rules of legal holds, which protect rows for litigation or compliance. For example:
//
//	case-4711   table orders                      until somebody releases it
//	tax-2026    table orders, partition year=2026  until 2034-01-01, locked
//
// Not even an administrator can delete a held row. The package says which rows a hold covers, when it ends, and how it
// may change. The catalog applies the rules to each command (see catalog.SetHold).
package legal

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// maxYears limits the duration of a legal hold, because the date of a locked hold cannot be corrected.
const maxYears = 100

// Hold is a legal hold on a table. Its JSON is part of the disk format.
type Hold struct {
	Name string `json:"name"`

	// Partition is the partition value prefix of the held rows; nil: the whole table.
	Partition []schema.PartitionValue `json:"partition,omitempty"`

	// Version is the held table version, if not 0. The rows of newer versions are then not held.
	Version int64 `json:"version,omitempty"`

	// Vaults maps the names of the vaults that may keep held rows to their locations. Other held rows stay on the
	// disks.
	Vaults map[string]string `json:"vaults,omitempty"`

	Until  time.Time `json:"until,omitzero"`   // zero: until it is released
	Locked bool      `json:"locked,omitempty"` // nobody can release it before Until
	Reason string    `json:"reason,omitempty"`
	Set    time.Time `json:"set"`
	Since  int64     `json:"since"`        // newest version of the table when the hold was set
	By     string    `json:"by,omitempty"` // who set it
}

// Active reports whether the legal hold has not ended.
func (h Hold) Active(now time.Time) bool { return h.Until.IsZero() || now.Before(h.Until) }

// Covers reports whether the legal hold protects a partition's current rows. A hold on a table version does not.
func (h Hold) Covers(partition []schema.PartitionValue) bool {
	if h.Version != 0 || len(h.Partition) > len(partition) {
		return false
	}
	return slices.Equal(h.Partition, partition[:len(h.Partition)])
}

// VaultNames returns the names of the vaults that may keep held rows, sorted.
func (h Hold) VaultNames() []string { return slices.Sorted(maps.Keys(h.Vaults)) }

// Check rejects a new legal hold with an invalid end date.
func (h Hold) Check(now time.Time) error {
	switch {
	case h.Locked && h.Until.IsZero():
		return fault.Errorf(fault.InvalidArgument,
			"hold %q is locked and has no end date, so it could never be released", h.Name).
			WithHint("add --for 7y or --until 2033-01-01")
	case !h.Active(now):
		return fault.Errorf(fault.InvalidArgument, "hold %q would end on %s, which is in the past",
			h.Name, date(h.Until))
	case h.Until.After(now.AddDate(maxYears, 0, 0)):
		return fault.Errorf(fault.InvalidArgument, "hold %q would end on %s; the limit is %d years",
			h.Name, date(h.Until), maxYears).
			WithHint("leave out the end")
	}
	return nil
}

// Extend returns the legal hold with the end date of by, a new hold with the same name. The end date cannot move
// earlier, and a locked hold gets no further vaults.
func (h Hold) Extend(by Hold) (Hold, error) {
	if !slices.Equal(h.Partition, by.Partition) || h.Version != by.Version {
		return h, fault.Errorf(fault.InvalidArgument, "hold %q already exists for other rows of the table", h.Name).
			WithHint("choose another name; tarn hold list shows the holds")
	}
	if h.endsAfter(by) {
		return h, fault.Errorf(fault.InvalidArgument, "hold %q keeps rows %s, and can only be extended",
			h.Name, h.end())
	}

	for _, name := range by.VaultNames() {
		if h.Locked && h.Vaults[name] != by.Vaults[name] {
			return h, fault.Errorf(fault.Held, "hold %q is locked %s, so vault %s cannot be added to it",
				h.Name, h.end(), name).
				WithHint("repeat the command without --vault")
		}
	}

	vaults := map[string]string{}
	maps.Copy(vaults, h.Vaults)
	maps.Copy(vaults, by.Vaults)
	if len(vaults) > 0 {
		h.Vaults = vaults
	}
	h.Until = by.Until
	h.Locked = h.Locked || by.Locked
	if by.Reason != "" {
		h.Reason = by.Reason
	}
	return h, nil
}

// endsAfter reports whether the legal hold h ends after another hold.
func (h Hold) endsAfter(other Hold) bool {
	if h.Until.IsZero() {
		return !other.Until.IsZero()
	}
	return !other.Until.IsZero() && other.Until.Before(h.Until)
}

// Release returns the legal hold with its end date set to now. A locked hold cannot be released.
func (h Hold) Release(now time.Time) (Hold, error) {
	if h.Locked {
		return h, fault.Errorf(fault.Held, "hold %q is locked %s, and cannot be released earlier", h.Name, h.end()).
			WithHint("tarn hold list")
	}
	h.Until = now
	return h, nil
}

// Refusal returns the error for a change that the legal hold forbids, such as "table orders cannot be dropped".
func (h Hold) Refusal(change string) error {
	var details []string
	if h.Reason != "" {
		details = append(details, h.Reason)
	}
	if h.By != "" {
		details = append(details, "set by "+h.By)
	}
	details = append(details, h.end())
	return fault.Errorf(fault.Held, "%s because of the hold %q (%s)", change, h.Name, strings.Join(details, "; ")).
		WithHint("tarn hold list")
}

// end describes when the legal hold ends: "until 2033-01-01" or "until it is released".
func (h Hold) end() string {
	if h.Until.IsZero() {
		return "until it is released"
	}
	return "until " + date(h.Until)
}

// String describes the legal hold's end date, lock and reason for the audit log.
func (h Hold) String() string {
	text := h.end()
	if h.Locked {
		text += ", locked"
	}
	if h.Reason != "" {
		text += ": " + h.Reason
	}
	return text
}

func date(t time.Time) string {
	if t.Equal(t.Truncate(24 * time.Hour)) {
		return t.UTC().Format(time.DateOnly)
	}
	return t.UTC().Format("2006-01-02 15:04:05")
}
