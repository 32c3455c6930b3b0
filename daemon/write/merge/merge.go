package merge

import (
	"context"
	"iter"
	"log/slog"
	"math"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/storage/lifecycle"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/cpu"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/tiering"
)

// Config has the dependencies and limits of a Merger. Target, Memory, HasMemory and Concurrency are optional.
type Config struct {
	Node      string // id of this node; each node merges its own partitions
	View      func() *catalog.State
	Committer *commit.Committer // also assigns segment ids
	Shards    *shards.Store
	Open      func(context.Context, *catalog.Segment) (*format.Reader, error)
	// for merged segments; depends only on the table's tier and scheme
	StorageClassOf func(*catalog.State, *catalog.Snapshot) shards.StorageClass
	Tiers          *lifecycle.Placer
	Logger         *slog.Logger
	Crashes        *job.CrashBackoff // may be nil

	// LessSafe, if not nil, reports whether the old scheme tolerates fewer failures on a tier than the merged scheme.
	LessSafe func(view *catalog.State, tier string, old, merged tiering.Scheme) bool

	// FullTiers, if not nil, returns the tiers in which no disk has room.
	FullTiers func(*catalog.State) []string

	// Throttle, if not nil, is called before bytes are written to, or verified on, another tier.
	Throttle func(ctx context.Context, bytes int64) error

	Target    int64       // stored bytes of a merged segment; default DefaultTarget
	Memory    int64       // bytes for all merges together, and as much again for runs; default 64 MiB
	HasMemory func() bool // reports whether the node has memory to spare; nil: always

	// Concurrency is the number of small merges, and also of large merges, that run at a time. The default follows the
	// cores and Memory.
	Concurrency int
}

// A node runs more than one merge of a kind only if each has this many cores and bytes. A merge keeps several cores
// busy by itself, and with less memory it would write smaller segments and shorter runs.
const (
	coresPerMerge  = 4
	memoryPerMerge = 256 << 20
)

func (c Config) withDefaults() Config {
	if c.Target <= 0 {
		c.Target = DefaultTarget
	}
	if c.Memory <= 0 {
		c.Memory = 64 << 20
	}
	if c.HasMemory == nil {
		c.HasMemory = func() bool { return true }
	}
	if c.Concurrency <= 0 {
		c.Concurrency = max(1, min(cpu.Count()/coresPerMerge, int(c.Memory/(workers*memoryPerMerge))))
	}
	return c
}

// memoryShare returns the part of Memory that belongs to one merge, in bytes.
func (c *Config) memoryShare() int64 { return c.Memory / int64(workers*c.Concurrency) }

// Result describes a merge. It is zero if the commit was rejected because an input had
// changed.
type Result struct {
	Inputs, Outputs int
	Read, Written   int64           // bytes of segments
	Stripes         int             // with parity
	Version         catalog.Version // the new version; 0: the commit was rejected
}

// maxChunkBlock limits the content in a merged segment of a bucket, because a later merge, perhaps on a smaller node,
// holds it in memory.
const maxChunkBlock = 64 << 20

// chunkTarget returns the segment size with which a large merge of a bucket's chunks fills whole stripes. A single
// output segment would be stored as copies, until a second merge rewrites it together with segments of other sizes.
func chunkTarget(job *Job, scheme tiering.Scheme) int64 {
	if job.Tier == FinalLevel || scheme.Copies() || job.Bytes() < 2*segment.FullTopicSegment {
		return math.MaxInt64
	}
	width := int64(scheme.Data)
	return ceil(job.Bytes(), width*ceil(job.Bytes(), width*maxChunkBlock/2))
}

// Run performs one merge and commits it. The Result has no version if an input was changed concurrently. An error that
// wraps *InputError names the unreadable segment.
func (m *Merger) Run(ctx context.Context, job *Job) (done Result, err error) {
	defer progress.Background()()
	if job.isOfTombstones {
		return Result{}, m.runTombstones(ctx, job)
	}
	if job.Table.Traits().KeepsSchemas {
		job = job.inOneSchema()
	}
	if m.View().TableStore.HasLoadIDs(job.Table) {
		job = new(*job)
		job.Table = job.Table.WithLoadColumn()
	}
	job, sortsRuns := job.onlyUnsorted(m.memoryShare() / 4)
	out := &output{
		m:       m,
		table:   job.Table,
		class:   m.currentClass(m.View(), job),
		target:  m.Target,
		maxHeld: max(m.memoryShare()/2, min(segment.VectorBytes(job.Table.Schema), m.Memory)),
		began:   time.Now(),

		sortsRuns: sortsRuns,
	}
	out.files = m.Committer.Segments.NewOutput(out.createCopies)
	if job.Table.Traits().HasLargeValues {
		out.maxHeld = min(out.maxHeld, maxChunkBlock)
		out.target = min(out.target, chunkTarget(job, out.class.Scheme))
	}
	out.sources, err = newRowSources(m.memoryShare() / 2)
	if err != nil {
		return Result{}, err
	}
	defer func() {
		if abort := out.abort(); abort != nil {
			m.Logger.Warn("files of an aborted merge stay until the next start", "table", job.Table.Name, "error",
				abort)
		}
	}()
	defer contain.Recover(inMerge, &err)
	if err := m.write(ctx, job, out); err != nil {
		return Result{}, err
	}
	return m.commit(ctx, out)
}

// currentClass returns the storage tier and scheme for a merge's output segments. If a disk is unreachable, they are
// stored as copies and move into a stripe later. If the tier is too full, segments that will be merged again go to
// another tier.
func (m *Merger) currentClass(view *catalog.State, job *Job) shards.StorageClass {
	if job.shrinksIn != nil {
		return *job.shrinksIn
	}
	class := m.StorageClassOf(view, job.Table)
	if job.Tier < FinalLevel {
		class.Tier, _ = m.Shards.MergeTier(view, job.Table.Options)
	}
	if !m.Shards.CanStripe(view, class) {
		class.Scheme = tiering.Scheme{Data: 1}
	}
	return class
}

// write writes a merge's output segments, partition by partition.
func (m *Merger) write(ctx context.Context, job *Job, out *output) error {
	for _, p := range job.Parts {
		_, files := split(p, out.target)
		out.laterSegments += files
	}

	for _, p := range job.Parts {
		copied, err := m.copyPart(ctx, job, out, p)
		if err != nil {
			return err
		}
		if copied {
			continue
		}
		part, from, rows, err := m.rows(ctx, out, p)
		if err != nil {
			return err
		}
		_, planned := split(p, out.target)
		_, files := split(part, out.target)
		out.laterSegments += files - planned
		if err := m.writePart(ctx, job, out, part, from, rows); err != nil {
			return err
		}
	}

	return out.files.Seal(ctx)
}

func (m *Merger) writePart(
	ctx context.Context,
	job *Job,
	out *output,
	part Part,
	from []mvcc.Input,
	rows iter.Seq2[arrow.RecordBatch, error],
) error {
	made := len(out.segments)
	out.begin(part, from)
	moves := m.Throttle != nil && m.movesTo(out.class.Tier, part)
	write := out.write
	sorter := &runSorter{out: out, limitBytes: m.memoryShare() / 3}
	if out.sortsRuns {
		write = sorter.add
	}
	for batch, err := range readAhead(rows, out.useIdleCores) {
		if err == nil {
			err = m.pauseForMemory(ctx)
		}
		if err == nil && moves {
			err = m.Throttle(ctx, 2*part.bytes()*batch.NumRows()/part.rows())
		}
		if err == nil {
			err = write(ctx, batch)
		}
		if err != nil {
			return err
		}
	}
	if err := sorter.flush(ctx); err != nil {
		return err
	}

	if out.rows != 0 {
		return fault.Errorf(fault.Corrupt, "table %q: the inputs of a merge have %d rows fewer than in the catalog",
			job.Table.Name, out.rows)
	}

	return out.finishPart(ctx, made, func(segments int, bytes int64) int {
		if out.sortsRuns { // later merges combine the runs
			return 1
		}
		if job.shrinksIn != nil {
			return max(1, part.Inputs[0].Level)
		}
		return Policy{Target: m.Target}.levelOf(job.Table, job.Tier, segments, bytes)
	})
}

// movesTo reports whether a merge moves a partition's segments to another storage tier, and must be throttled. Merges
// with level 0 inputs never count, because a backlog of them slows down ingest.
func (m *Merger) movesTo(tier string, p Part) bool {
	view := m.View()
	return !slices.ContainsFunc(p.Inputs, func(s *catalog.Segment) bool { return s.Level == 0 }) &&
		slices.ContainsFunc(p.Inputs, func(s *catalog.Segment) bool {
			at, ok := view.Topology.Locate(s.ID)
			return ok && at.Group.Tier != tier
		})
}

// rows opens one partition's input segments and registers them in out. It returns p reduced to the inputs that fit into
// memory, their merge lineage, and an iterator over the merged rows.
func (m *Merger) rows(
	ctx context.Context, out *output, p Part,
) (Part, []mvcc.Input, iter.Seq2[arrow.RecordBatch, error], error) {
	t := out.table
	p.Inputs = p.Inputs[:min(len(p.Inputs), inputsWithin(t.Schema, m.memoryShare()/2))]
	as := t.Schema.Arrow()
	var inputs []*input
	var from []mvcc.Input
	deleted := deletion.Files{Open: m.Open}
	for _, s := range p.Inputs {
		in, o, err := m.open(ctx, t, s)
		if err == nil {
			in.deleted, err = deleted.Rows(ctx, s)
		}
		if err != nil {
			return p, nil, nil, failed(ctx, &InputError{s.ID, err})
		}
		in.number = len(out.inputs) + len(inputs)
		inputs = append(inputs, in)
		from = append(from, mvcc.Input{ID: s.ID, Merged: o.Merged})
	}

	isInOrder := out.sortsRuns || areInOrder(t.Schema, t.SortBy, p.Inputs)
	for _, in := range inputs {
		in.blocks.Buffer = m.memoryShare() / 4
		if !isInOrder { // all are read at once
			in.blocks.Buffer /= int64(len(inputs))
		}
	}
	if isInOrder {
		out.took(inputs)
		return p, from, concatenated(ctx, as, inputs, out.sources), nil
	}

	s, n, err := newKWayMerge(ctx, as, index.NewOrder(t.Schema, t.SortBy), inputs, m.memoryShare()/2)
	if err != nil {
		return p, nil, nil, err
	}

	out.took(inputs[:n])
	s.sources = out.sources
	return Part{p.Values, p.Inputs[:n]}, from[:n], s.rows(ctx), nil
}

// open opens an input segment and reads the table, partition and merge lineage from its file metadata (mvcc.Origin).
func (m *Merger) open(ctx context.Context, t *catalog.Snapshot, s *catalog.Segment) (*input, mvcc.Origin, error) {
	r, err := m.Open(ctx, s)
	if err != nil {
		return nil, mvcc.Origin{}, err
	}
	if r.Rows() != s.Rows {
		return nil, mvcc.Origin{}, fault.Errorf(fault.Corrupt, "the file has %d rows; the catalog says %d",
			r.Rows(), s.Rows)
	}
	o, err := mvcc.ParseOrigin(r.Info().Properties[mvcc.OriginProperty])
	if err != nil {
		return nil, mvcc.Origin{}, fault.Errorf(fault.Corrupt, "%w", err)
	}
	in := &input{segment: s, reader: r, table: t.Schema, older: olderTypes(t, s)}
	in.sliceRows = int(ceil(maxAddedBytes, max(1, addedRowBytes(r.Schema(), t.Schema))))
	return in, o, nil
}

func olderTypes(t *catalog.Snapshot, s *catalog.Segment) map[int32][]arrow.DataType {
	if s.SchemaID == t.Schema.ID {
		return nil
	}
	older := map[int32][]arrow.DataType{}
	for _, f := range t.Schema.Fields {
		if types := t.TypesSince(s.SchemaID, f.ID); len(types) > 1 {
			older[f.ID] = types
		}
	}
	return older
}

func failed(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}
