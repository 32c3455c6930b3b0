// Package testdisk gives a disk or a node directory a capacity, and fills it. It needs neither root nor space.
//
//	testdisk.Limit(t, dir, 64<<20) // before a real node starts
//	testdisk.Fill(t, dir, 96)      // the node refuses rows
//	testdisk.Free(t, dir)          // and accepts them again
//
// Nodes see the limits in the free space that they measure, and tiering.Host fails with ENOSPC. Raft's log and vaults
// are written without tiering.Host, so their writes never fail. Paths must be absolute.
package testdisk

import (
	"math"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/tiering/capacity"
)

func init() { capacity.Install() }

// defaultTotal is the size of a directory for which a test has not chosen one.
var defaultTotal = capacity.Usage{Bytes: 16 << 30, Inodes: 1 << 20}

// Limit sets the size of a directory's file system. The directory need not exist.
func Limit(t testing.TB, dir string, bytes int64) {
	change(t, dir, func(limit *capacity.Limit, _ capacity.Usage) { limit.Total.Bytes = bytes })
}

// LimitInodes sets the number of files that a directory can hold.
func LimitInodes(t testing.TB, dir string, inodes int64) {
	change(t, dir, func(limit *capacity.Limit, _ capacity.Usage) { limit.Total.Inodes = inodes })
}

// Fill adds or removes foreign bytes until a percentage of the file system is used.
func Fill(t testing.TB, dir string, percent float64) {
	change(t, dir, func(limit *capacity.Limit, used capacity.Usage) {
		wanted := int64(math.Ceil(float64(limit.Total.Bytes) * percent / 100))
		limit.Foreign.Bytes = max(0, wanted-used.Bytes)
	})
}

// FillInodes takes all free inodes.
func FillInodes(t testing.TB, dir string) {
	change(t, dir, func(limit *capacity.Limit, used capacity.Usage) {
		limit.Foreign.Inodes = max(0, limit.Total.Inodes-used.Inodes)
	})
}

// Free undoes Fill and FillInodes.
func Free(t testing.TB, dir string) {
	change(t, dir, func(limit *capacity.Limit, _ capacity.Usage) { limit.Foreign = capacity.Usage{} })
}

func change(t testing.TB, dir string, edit func(limit *capacity.Limit, used capacity.Usage)) {
	limit, used := capacity.Get(dir)
	if limit.Total == (capacity.Usage{}) {
		limit.Total = defaultTotal
	}
	edit(&limit, used)
	kit.NoError(t, capacity.Set(limit))
}
