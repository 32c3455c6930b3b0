package base

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
)

// TableID identifies a table forever. The name of a dropped table may be used again, its id is not.
type TableID int64

// Version numbers the commits of one table. Creating the table is version 1.
type Version int64

// SegmentID identifies a segment in the cluster forever. The high 32 bits are the epoch (node incarnation) that
// allocated the id, the low 32 bits count within the epoch.
type SegmentID uint64

// NewSegmentID returns the n-th segment id of an epoch (node incarnation).
func NewSegmentID(epoch Epoch, n uint32) SegmentID { return SegmentID(epoch)<<32 | SegmentID(n) }

// Epoch returns the epoch (node incarnation) that allocated the segment id.
func (id SegmentID) Epoch() Epoch { return Epoch(id >> 32) }

// String returns the segment id as in file names: "0000000a-0000002f".
func (id SegmentID) String() string { return wire.SegmentID(uint64(id)) }

// ParseSegmentID parses a segment id such as "0000000a-0000002f".
func ParseSegmentID(s string) (SegmentID, error) {
	hi, lo, ok := strings.Cut(s, "-")
	h, hiErr := strconv.ParseUint(hi, 16, 32)
	l, loErr := strconv.ParseUint(lo, 16, 32)
	hasBothHalves := ok && len(hi) == 8 && len(lo) == 8
	if !hasBothHalves || hiErr != nil || loErr != nil {
		return 0, fmt.Errorf("segment id %q is not of the form 0000000a-0000002f", s)
	}
	return SegmentID(h<<32 | l), nil
}

// Epoch is one run of one node, from start to stop, numbered by the catalog. A node that starts opens a new epoch,
// which closes its previous epoch. From then on no file of the closed epoch can be committed, and its uncommitted files
// are garbage.
type Epoch uint32
