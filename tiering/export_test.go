package tiering

// Internals for the tests in package tiering_test. These tests are external because package crashfs imports tiering.

const (
	CheckpointKeep = checkpointKeep
	HeaderVersion  = headerVersion
	LongStall      = longStall
	MaxGuardedRead = maxGuardedRead
	ProbeName      = probeName
	StallRecovery  = stallRecovery
	WriteBehind    = writeBehind
)

var ParseHeader = parseHeader

func (h header) Sum() string { return h.sum() }

func (m *Disk) Has(name string) (bool, error) { return m.has(name) }

func (m *Disk) OpenTrashed(index uint64, name string) (Handle, error) {
	return m.fs.Open(m.trashAt(index) + "/" + name)
}

// Uncached returns a guarded file whose reads bypass the fast path for the kernel's cache.
func Uncached(f Handle) Handle {
	direct := *f.(*guardedFile)
	direct.file = struct{ Handle }{direct.file}
	return &direct
}
