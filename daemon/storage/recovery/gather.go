package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/tiering"
)

// Gatherer scans disks for the segments and stripes that a recovered catalog does not know. It reads replicas and
// parity shards completely. Of an erasure-coded data shard it reads only the metadata, because the parity shards have
// its hash and every reader verifies the rest. A Gatherer is not safe for concurrent use.
type Gatherer struct {
	Keys   *crypt.Keyring // nil: no encryption
	Report func(Problem)

	files   map[topology.ShardFile][]diskFile
	trashed map[topology.ShardFile][]trashedFile
	copied  map[catalog.SegmentID]bool // segments without a stripe with parity
	found   Found
	newer   error // of a file that only a later release can read
}

// Found lists the intact or decodable files on the disks of a recovery.
type Found struct {
	Segments []Segment
	Deleted  []Deletion
	Stripes  []catalog.LaterStripe // the stripes of Segments and Deleted
}

// Segment is a segment on a disk, with the table metadata from its file.
type Segment struct {
	ID     catalog.SegmentID
	Rows   int64
	Table  catalog.TableID
	Schema *schema.Schema
	Origin mvcc.Origin
}

// inputs returns the segments that were merged into f, or nil.
func (f Segment) inputs() []catalog.SegmentID {
	if f.Origin.Merged == nil {
		return nil
	}
	return f.Origin.Merged.Replaces
}

// Deletion is a deletion file on a disk.
type Deletion struct {
	File  catalog.SegmentID
	Bytes int64                                // file size
	Table catalog.TableID                      // the table whose rows are deleted; clones still have them
	Rows  map[catalog.SegmentID]deletion.Total // the deleted rows of each segment
}

// diskFile is a shard file that a catalog recovery has found on a disk.
type diskFile struct {
	disk *tiering.Disk
	file topology.ShardFile
	size int64
}

func (p diskFile) open() (*tiering.File, error) { return p.disk.Open(p.file.String()) }
func (p diskFile) path() string                 { return p.disk.Path(p.file.String()) }

// Add registers a disk's shard files and its trash.
func (g *Gatherer) Add(m *tiering.Disk) error {
	entries, err := m.Inventory()
	if err != nil {
		return err
	}
	if g.files == nil {
		g.files = map[topology.ShardFile][]diskFile{}
		g.trashed = map[topology.ShardFile][]trashedFile{}
	}

	for _, e := range entries {
		f, err := topology.ParseShardFile(e.Name)
		if err != nil {
			g.problem(Unknown, m.Path(e.Name), "the file does not belong to Tarn")
			continue
		}
		g.files[f] = append(g.files[f], diskFile{m, f, e.Size})
	}

	if err := m.CheckPacks(); err != nil {
		g.problem(Unreadable, m.Dir(), "small shards may be missing: %v", err)
	}

	trash, err := m.Deleted()
	for _, e := range trash {
		if e.IsFragment() {
			g.problem(Damaged, m.Dir(), "%s in the trash is a torn or damaged part of a pack", e.Name)
		}
		if f, err := topology.ParseShardFile(e.Name); err == nil {
			g.trashed[f] = append(g.trashed[f], trashedFile{m, e.Index})
		}
	}
	return err
}

// LastEpoch returns the highest epoch (the number of the node run that wrote a segment) in the names of the shard files
// found.
func (g *Gatherer) LastEpoch() (last catalog.Epoch) {
	for f := range g.files {
		last = max(last, f.ID.Epoch())
	}
	for f := range g.trashed {
		last = max(last, f.ID.Epoch())
	}
	return last
}

func (g *Gatherer) problem(kind Kind, where, what string, args ...any) {
	g.Report(Problem{
		Kind:  kind,
		Where: where,
		What:  fmt.Sprintf(what, args...),
		Next:  "keep it; see docs/operations/recovery.md in /usr[/local]/share/doc/tarn",
	})
}

// Gather verifies the shard files that want selects, and returns their segments and stripes. Damage is reported;
// an error is returned only if ctx ends, or if a segment needs a newer build (compat.ErrNewer).
func (g *Gatherer) Gather(ctx context.Context, want func(topology.ShardFile) bool) (Found, error) {
	g.found = Found{}
	g.copied = map[catalog.SegmentID]bool{}
	parity := map[catalog.SegmentID]bool{}
	for f := range g.files {
		switch {
		case !want(f):
		case f.Parity >= 0:
			parity[f.ID] = true
		default:
			g.copied[f.ID] = true
		}
	}

	for _, id := range slices.Sorted(maps.Keys(parity)) {
		if err := g.gatherStripe(ctx, id); err != nil {
			return Found{}, err
		}
	}

	for _, id := range slices.Sorted(maps.Keys(g.copied)) {
		if err := g.gatherCopies(ctx, id); err != nil {
			return Found{}, err
		}
	}

	return g.found, cmp.Or(ctx.Err(), g.newer)
}

// noteIfNewer makes Gather fail for a segment of a later release, which a recovery would otherwise drop as damaged.
// A checksum covers the features of a segment, so damage cannot cause this.
func (g *Gatherer) noteIfNewer(where string, err error) {
	if errors.Is(err, format.ErrUnsupported) {
		g.newer = compat.Newer("%s: %v", where, err)
	}
}

// lineage returns the merge inputs that a segment's file lists; nil if no merge wrote it, or if it cannot be read.
func (g *Gatherer) lineage(id catalog.SegmentID) *mvcc.Merged {
	for _, p := range g.files[topology.SegmentFile(id)] {
		f, err := p.open()
		if err != nil {
			continue
		}
		s, err := g.describe(f, topology.Shard{Segment: id})
		f.Close() // read-only: nothing left to lose
		if err == nil {
			return s.Origin.Merged
		}
	}
	return nil
}

// gatherCopies verifies a replicated segment's files, and records the intact replicas.
func (g *Gatherer) gatherCopies(ctx context.Context, id catalog.SegmentID) error {
	whole := map[string][]diskFile{} // the intact files, by hash
	for _, p := range g.files[topology.SegmentFile(id)] {
		hash, err := p.verifyAndHash(ctx, g.Keys)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			g.noteIfNewer(p.path(), err)
			g.problem(Damaged, p.path(), "%v", err)
			continue
		}
		whole[hash] = append(whole[hash], p)
	}

	hash, some := mostFrequentCopies(whole)
	if len(some) == 0 {
		return nil
	}

	st := catalog.LaterStripe{Scheme: tiering.Scheme{Data: 1, Parity: len(some) - 1}}
	st.ID = id
	st.Data = []topology.Shard{{Segment: id, Bytes: some[0].size, Hash: hash}}
	for _, p := range some {
		st.Disks = append(st.Disks, p.disk.ID())
	}

	f, err := some[0].open()
	if err != nil {
		g.problem(Unreadable, some[0].path(), "%v", err)
		return nil
	}
	defer f.Close()

	g.recordFile(f, st.Data[0], some[0].path())
	g.found.Stripes = append(g.found.Stripes, st)
	return nil
}

// mostFrequentCopies returns the copies of a segment that have the most frequent hash, up to maxCopies.
func mostFrequentCopies(by map[string][]diskFile) (hash string, places []diskFile) {
	for _, h := range slices.Sorted(maps.Keys(by)) {
		if len(by[h]) > len(places) {
			hash = h
			places = by[h]
		}
	}
	slices.SortFunc(places, func(a, b diskFile) int { return cmp.Compare(a.disk.ID(), b.disk.ID()) })
	return hash, places[:min(len(places), maxCopies)]
}

const maxCopies = 3

// verifyAndHash verifies a copy of a segment and returns its hash.
func (p diskFile) verifyAndHash(ctx context.Context, keys *crypt.Keyring) (string, error) {
	if err := verifyFile(ctx, keys, p.disk, p.file, topology.Shard{}); err != nil {
		return "", err
	}
	f, err := p.open()
	if err != nil {
		return "", err
	}
	defer f.Close()
	return hashOf(f)
}

// recordFile records a readable segment's or deletion file's metadata.
func (g *Gatherer) recordFile(src tiering.Source, m topology.Shard, where string) {
	if g.recordDeletion(src, m, where) {
		return
	}
	s, err := g.describe(src, m)
	if err != nil {
		g.noteIfNewer(where, err)
		g.problem(Unknown, where, "the metadata of segment %s is invalid: %v", m.Segment, err)
		return
	}
	g.found.Segments = append(g.found.Segments, s)
}

// recordDeletion records a deletion file's row counts. It reports false for all other files.
func (g *Gatherer) recordDeletion(src tiering.Source, m topology.Shard, where string) bool {
	r, err := shards.OpenReader(g.Keys, m.Segment, src, src.Size())
	if err != nil {
		return false
	}
	rows, isDeletion, err := deletion.Count(context.Background(), r)
	if !isDeletion {
		return false
	}
	table, invalid := tableOf(r.Info())
	if err != nil || invalid != nil {
		g.problem(Damaged, where, "%v", errors.Join(err, invalid))
		return true
	}
	g.found.Deleted = append(g.found.Deleted, Deletion{File: m.Segment, Bytes: m.Bytes, Table: table, Rows: rows})
	return true
}

// describe reads a segment's table metadata from its file.
func (g *Gatherer) describe(src tiering.Source, m topology.Shard) (f Segment, err error) {
	r, err := shards.OpenReader(g.Keys, m.Segment, src, src.Size())
	if err != nil {
		return f, err
	}

	info := r.Info()
	if info.Segment != m.Segment.String() {
		return f, fmt.Errorf("the file is segment %.40q under a wrong name", info.Segment)
	}

	f.Table, err = tableOf(info)
	if err != nil {
		return f, err
	}

	f.Origin, err = mvcc.ParseOrigin(info.Properties[mvcc.OriginProperty])
	if err != nil {
		return f, err
	}

	f.Schema = f.Origin.WithDefaults(catalog.WithoutHidden(r.Schema()))
	f.ID = m.Segment
	f.Rows = r.Rows()
	return f, f.Origin.CheckColumns(f.Schema)
}

// tableOf returns the table for which a segment was written. Its clones may have it, too.
func tableOf(info format.Info) (catalog.TableID, error) {
	id, err := strconv.ParseInt(info.Table, 10, 48)
	if err != nil || id <= 0 {
		return 0, fmt.Errorf("the segment's table id %.40q is invalid", info.Table)
	}
	return catalog.TableID(id), nil
}

// gatherStripe locates and verifies an erasure-coded stripe's shards, and records the stripe and its segments.
func (g *Gatherer) gatherStripe(ctx context.Context, id catalog.SegmentID) error {
	o := &openStripe{g: g}
	defer o.close()
	if !o.describe(id) {
		return nil
	}

	st := catalog.LaterStripe{Scheme: o.described.Scheme, Disks: make([]string, o.described.Scheme.Width())}
	st.ID = id
	if err := o.openData(&st); err != nil {
		g.problem(Damaged, id.String(), "%v", err)
		return nil
	}
	if err := o.hashParity(ctx, &st); err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		g.problem(Damaged, id.String(),
			"the stripe's parity is unusable, so only its intact data shards are kept: %v", err)
		return nil // its data shards are treated as copies
	}

	for slot, m := range st.Data {
		delete(g.copied, m.Segment)
		o.recordSegment(ctx, slot, &st)
	}

	g.found.Stripes = append(g.found.Stripes, st)
	return ctx.Err()
}

// recordSegment records a data shard's segment. If its file is unusable, the segment is decoded from the other
// shards.
func (o *openStripe) recordSegment(ctx context.Context, slot int, st *catalog.LaterStripe) {
	m := st.Data[slot]
	if src := o.sources[slot]; src != nil {
		s, err := o.g.describe(src, m)
		if err == nil {
			o.g.found.Segments = append(o.g.found.Segments, s)
			return
		}
		o.g.problem(Damaged, o.described.Name(slot), "%v", err)
		o.sources[slot] = nil
		st.Disks[slot] = ""
	}

	decoded := tiering.NewDecoder(o.described, o.sources, nil).Shard(ctx, slot)
	o.g.recordFile(decoded, m, "stripe "+st.ID.String())
}

// openStripe is a stripe whose shard files a recovery has opened.
type openStripe struct {
	g         *Gatherer
	described *tiering.Stripe
	sources   []tiering.Source // the shard of each slot; nil if it is missing
	disks     []string         // the disk of each slot
	closers   []io.Closer
}

func (o *openStripe) close() {
	for _, c := range o.closers {
		c.Close() // read-only: nothing left to lose
	}
}

// describe opens a stripe's parity shards, and reports whether any of them has an intact trailer with the stripe's
// shard list.
func (o *openStripe) describe(id catalog.SegmentID) bool {
	for n := 0; o.described == nil || n < o.described.Scheme.Parity; n++ {
		if n > maxParity {
			return false
		}
		for _, p := range o.g.files[topology.ShardFile{ID: id, Parity: n}] {
			if err := o.openParity(id, n, p); err != nil {
				o.g.problem(Damaged, p.path(), "%v", err)
			}
		}
	}
	return true
}

const maxParity = 64

func (o *openStripe) openParity(id catalog.SegmentID, n int, p diskFile) error {
	f, err := p.open()
	if err != nil {
		return err
	}

	o.closers = append(o.closers, f)
	s, slot, err := tiering.ReadStripe(f)
	if err != nil {
		return err
	}
	if s.ID != id.String() || slot != s.Scheme.Data+n {
		return fmt.Errorf("the file is parity %d of stripe %.40q under a wrong name", slot-s.Scheme.Data, s.ID)
	}
	if o.described == nil {
		o.described = s
		o.sources = make([]tiering.Source, s.Scheme.Width())
		o.disks = make([]string, s.Scheme.Width())
	}

	if !slices.Equal(o.described.Data, s.Data) || o.described.Scheme != s.Scheme {
		return errors.New("the stripe's parity files describe different shards")
	}
	if o.sources[slot] == nil {
		o.sources[slot] = f
		o.disks[slot] = p.disk.ID()
	}

	return nil
}

// openData opens those data shards listed in the stripe's parity trailer that exist on the disks.
func (o *openStripe) openData(st *catalog.LaterStripe) error {
	for i, m := range o.described.Data {
		file, err := topology.ParseShardFile(m.Name)
		if err != nil || file.Parity >= 0 {
			return fmt.Errorf("the stripe's data shard %.60q is not a segment", m.Name)
		}
		st.Data = append(st.Data, topology.Shard{Segment: file.ID, Bytes: m.Size, Hash: m.Hash})
		for _, p := range o.g.files[file] {
			if p.size != m.Size || o.sources[i] != nil || slices.Contains(o.disks, p.disk.ID()) {
				continue
			}
			f, err := p.open()
			if err != nil {
				o.g.problem(Unreadable, p.path(), "%v", err)
				continue
			}
			o.closers = append(o.closers, f)
			o.sources[i] = f
			o.disks[i] = p.disk.ID()
		}
	}

	if st.Data[0].Segment != st.ID {
		return errors.New("the stripe is not named after its first segment")
	}

	return nil
}

// hashParity finds the size and hash of all parity shards. It reads existing shards and computes missing shards.
func (o *openStripe) hashParity(ctx context.Context, st *catalog.LaterStripe) error {
	sc := o.described.Scheme
	st.Parity = make([]topology.Shard, sc.Parity)
	var lost []tiering.Output
	for n := range sc.Parity {
		slot := sc.Data + n
		f, there := o.sources[slot].(*tiering.File)
		if there {
			if err := o.described.VerifyShard(ctx, slot, f); err != nil {
				o.g.problem(Damaged, o.described.Name(slot), "%v", err)
				o.sources[slot] = nil
				o.disks[slot] = ""
				there = false
			}
		}
		if !there {
			lost = append(lost, tiering.Output{Slot: slot, To: io.Discard})
			continue
		}
		hash, err := hashOf(f)
		if err != nil {
			return err
		}
		st.Parity[n] = topology.Shard{Bytes: f.Size(), Hash: hash}
	}

	copy(st.Disks, o.disks)
	if len(lost) == 0 {
		return nil
	}

	made, err := tiering.NewDecoder(o.described, o.sources, nil).Rebuild(ctx, lost)
	if err != nil {
		return err
	}

	for i, l := range lost {
		st.Parity[l.Slot-sc.Data] = topology.Shard{Bytes: made[i].Size, Hash: made[i].Hash}
	}

	return nil
}
