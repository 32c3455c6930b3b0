package cpu

// GrowStack gives the calling goroutine a stack of 32 KiB. Call it at the start of a goroutine that parses or plans a
// statement: the runtime would otherwise double the stack several times, and adjust all its frames each time.
// CockroachDB does the same for its requests (util/growstack).
//
//go:noinline
func GrowStack() {
	var frame [16 << 10]byte
	keep(&frame[0])
}

// keep prevents the compiler from removing a variable.
//
//go:noinline
func keep(*byte) {}
