package tiering

import "fmt"

// Space is the capacity of a filesystem. A new file needs both bytes and an inode, so the scarcer of the two says how
// full the filesystem is.
type Space struct {
	Total   int64 `json:"total"`             // bytes, used and free
	Free    int64 `json:"free"`              // bytes, excluding the blocks reserved for root
	Reserve int64 `json:"reserve,omitempty"` // Create fails if Free is below it; FS.Space leaves it 0

	Inodes     int64 `json:"inodes,omitempty"` // used and free; 0: the filesystem has no limit
	FreeInodes int64 `json:"free_inodes,omitempty"`
}

// maxReservedInodes limits the reserve of inodes, which is otherwise 5 % of them.
const maxReservedInodes = 10_000

// Percent returns the used share of the bytes or of the inodes, whichever is larger.
func (s Space) Percent() float64 {
	return max(percentUsed(s.Total, s.Free), percentUsed(s.Inodes, s.FreeInodes))
}

// IsLimitedByInodes reports whether Percent counts inodes.
func (s Space) IsLimitedByInodes() bool {
	return percentUsed(s.Inodes, s.FreeInodes) > percentUsed(s.Total, s.Free)
}

// IsBelowReserve reports whether only reserved bytes or reserved inodes are left. Deletes need inodes too, for their
// bitmaps and for the directories of the trash.
func (s Space) IsBelowReserve() bool { return s.isBelow(1) }

// isBelow is IsBelowReserve for a multiple of the reserve.
func (s Space) isBelow(reserves float64) bool {
	reservedInodes := s.reservedInodes()
	return float64(s.Free) < reserves*float64(s.Reserve) || float64(s.FreeInodes) < reserves*float64(reservedInodes)
}

func (s Space) reservedInodes() int64 { return min(s.Inodes/20, maxReservedInodes) }

// usage describes Percent for an error, as in "96.0 % of 900 inodes".
func (s Space) usage() string {
	if s.IsLimitedByInodes() {
		return fmt.Sprintf("%.1f %% of %d inodes", s.Percent(), s.Inodes)
	}
	return fmt.Sprintf("%.1f %% of %d bytes", s.Percent(), s.Total)
}

func percentUsed(total, free int64) float64 {
	if total <= 0 {
		return 0
	}
	return 100 * float64(total-free) / float64(total)
}
