package daemon

// SetSharedHeap sets sharedHeapBytes. Call it before any node starts.
func SetSharedHeap(bytes int64) { sharedHeapBytes = bytes }
