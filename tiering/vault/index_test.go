package vault

import (
	"runtime"
	"strconv"
	"testing"
)

func liveHeapBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// A restore of a million segments has 1 GiB, of which the index may take an eighth.
func TestIndexMemory(t *testing.T) {
	const files = 1_000_000 / 8 // the hash table is as full as with a million
	var index fileIndex
	volume := &volumeState{}
	before := liveHeapBytes()
	for i := range files {
		index.add(volume, []File{{Name: strconv.Itoa(i)}})
	}
	if each := (liveHeapBytes() - before) / files; each > 128 {
		t.Errorf("the index takes %d bytes for each file", each)
	}
	runtime.KeepAlive(index)
}
