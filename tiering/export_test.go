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

func (h diskHeader) Sum() string { return h.sum() }

func (d *Disk) Has(name string) (bool, error) { return d.has(name) }

func (d *Disk) OpenTrashed(index uint64, name string) (Handle, error) {
	return d.fs.Open(d.trashAt(index) + "/" + name)
}

// Uncached returns a guarded file whose reads bypass the fast path for the kernel's cache.
func Uncached(f Handle) Handle {
	direct := *f.(*guardedFile)
	direct.file = struct{ Handle }{direct.file}
	return &direct
}
