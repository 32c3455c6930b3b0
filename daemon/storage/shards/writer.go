package shards

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/tiering"
	"github.com/zeebo/xxh3"
)

// Timeouts after which a segment write continues without a stalled remote replica.
const (
	// spareStallTimeout is the write timeout for a copy that the commit does not need. Repair writes that copy later.
	spareStallTimeout = time.Second
	// briefStallTimeout is the write timeout for a required copy if another placement group can take the segment.
	briefStallTimeout = 2 * time.Second
	// stallTimeout is the write timeout for a required copy without an alternative.
	stallTimeout = 30 * time.Second
)

// ErrNoSecondNode means that a placement group needs replicas on two nodes, but has disks on only one node. The leader
// assigns it a disk on a second node within seconds.
var ErrNoSecondNode = fmt.Errorf("%w: the placement group has no disk on a second node yet", ErrUnreachable)

// Reasons why a segment write skips a replica.
var (
	errLate    = fmt.Errorf("%w: the write timed out", ErrUnreachable)
	errAvoided = fmt.Errorf("%w: the disk has failed recently", ErrUnreachable)

	errNoReserve = errors.New("the reserve of the disk is used up")
)

// Writer writes one segment to the disks of a placement group, as a stripe of copies. A
// disk that fails or stalls is left out, as long as the others suffice for a commit. A
// Writer is not safe for concurrent use. It ends with Commit or Abort.
//
// Write writes to the disks of this node directly. Each disk of another node has an
// asyncWriter with a queue, and delays Write only when its queue is full. An avoided disk
// of another node gets a standby copy, because the disk may have recovered.
type Writer struct {
	store      *Store
	content    io.WriteCloser // encrypts, and calls writeStored
	id         catalog.SegmentID
	group      topology.Group
	need       writeQuorum      // the durable copies that Commit requires
	kind       tiering.Fill     // the fill level from which a disk refuses the segment
	purpose    tiering.Purpose  // decides whether a disk uses its reserve
	fixedGroup bool             // the segment may not move to another group
	view       *catalog.State   // catalog state in which the group was chosen
	copies     []*replicaWriter // the writer of each slot; nil if its copy is left out
	errs       []error          // why copies were left out

	ended chan int     // slots whose asyncWriter has ended; nil without any
	chunk []byte       // bytes that are not queued yet
	hash  *xxh3.Hasher // hash of the written bytes; nil without an asyncWriter
	size  int64        // number of these bytes
}

// replicaWriter writes one copy: directly to a disk of this node, or with an asyncWriter.
type replicaWriter struct {
	node    string
	local   NewShard
	async   *asyncWriter
	standby bool // on an avoided disk: the segment waits for this copy only after another copy has failed
	durable bool
	receipt tiering.Receipt // valid when the copy is durable
}

// groupsTried is how many placement groups are tried for a new segment before the write fails.
const groupsTried = 3

// Create starts writing a replicated L0 segment in the best placement group. If too few of its disks accept the segment
// it tries other groups. It waits for other nodes only in groupWithRoom. The error is fault.Unavailable if other
// nodes are the reason.
func (s *Store) Create(view *catalog.State, table catalog.TableID, id catalog.SegmentID) (*Writer, error) {
	return s.CreateFor(tiering.ForData, view, table, id)
}

// CreateFor is Create for a file whose purpose may entitle it to the reserve of full disks.
func (s *Store) CreateFor(
	purpose tiering.Purpose, view *catalog.State, table catalog.TableID, id catalog.SegmentID,
) (*Writer, error) {
	tiers := IngestTiers(view)
	if purpose == tiering.ForData {
		w, err := s.createOnAny(view, tiers, table, id, freshFillLimit, purpose)
		if !errors.Is(err, tiering.ErrDiskFull) {
			return w, err
		}
		// Space may have been freed since the disks were asked.
	}

	slices.SortStableFunc(tiers, func(a, b string) int { // tiers with space come first
		return compareBools(s.tierAccepts(view, b, nil), s.tierAccepts(view, a, nil))
	})
	return s.createOnAny(view, tiers, table, id, noFillLimit, purpose)
}

// createOnAny begins a segment on the first tier that accepts it.
func (s *Store) createOnAny(
	view *catalog.State, tiers []string, table catalog.TableID, id catalog.SegmentID, kind tiering.Fill,
	purpose tiering.Purpose,
) (*Writer, error) {
	var first error // error of the preferred tier
	for _, tier := range tiers {
		w, err := s.create(view, StorageClass{Tier: tier, Purpose: purpose}, table, id, kind)
		if err == nil {
			return w, nil
		}
		if first == nil {
			first = err
		}
	}
	s.lastWrite.Record(first)
	return nil, first
}

// WriteFailure returns an error if this node's last segment of new rows has recently failed to reach enough disks.
func (s *Store) WriteFailure() error { return s.lastWrite.Err() }

// recordOutcome counts only new rows: no client waits for a merge, and a delete succeeds where rows fail.
func (w *Writer) recordOutcome(err error) {
	if w.kind >= freshFillLimit && w.purpose == tiering.ForData {
		w.store.lastWrite.Record(err)
	}
}

// CreateMerged begins a merged segment on a tier, in a replicated placement group in which all disks have space for
// merged segments. If there is none the error wraps tiering.ErrDiskFull.
func (s *Store) CreateMerged(
	view *catalog.State, tier string, table catalog.TableID, id catalog.SegmentID,
) (*Writer, error) {
	return s.CreateCopies(view, StorageClass{Tier: tier}, table, id)
}

// CreateCopies is CreateMerged for the tier and the purpose of a storage class.
func (s *Store) CreateCopies(
	view *catalog.State, class StorageClass, table catalog.TableID, id catalog.SegmentID,
) (*Writer, error) {
	return s.create(view, class, table, id, class.fillLimit())
}

func (s *Store) create(
	view *catalog.State, class StorageClass, table catalog.TableID, id catalog.SegmentID, kind tiering.Fill,
) (w *Writer, err error) {
	for range groupsTried {
		g, groupErr := s.groupWithRoom(view, class, id, kind)
		if groupErr != nil {
			return nil, groupErr
		}
		w, err = s.createIn(view, g, id, kind, class.Purpose)
		if err == nil {
			w.content = encrypt(s.Keys, w.writeStored, table, id)
			return w, nil
		}
	}
	return nil, err
}

func (s *Store) createIn(
	view *catalog.State, g topology.Group, id catalog.SegmentID, kind tiering.Fill, purpose tiering.Purpose,
) (*Writer, error) {
	w := &Writer{
		store:   s,
		id:      id,
		group:   g,
		kind:    kind,
		purpose: purpose,
		need:    quorumOf(view, g, nodesOf(view, g.Tier)),
		view:    view,
		copies:  make([]*replicaWriter, len(g.Slots)),
	}

	var avoided []int
	for slot := range g.Slots {
		if s.avoids(g.Slots[slot].Disk, kind) || s.isSlow(g.Slots[slot].Disk) {
			avoided = append(avoided, slot)
		} else {
			w.tryBegin(slot, false)
		}
	}
	for _, slot := range avoided {
		standby := w.count(isBegun).reaches(w.need)
		if _, here := s.LocalDisk(g.Slots[slot].Disk); here && standby { // a local write would block
			w.leaveOut(slot, errAvoided)
		} else {
			w.tryBegin(slot, standby)
		}
	}

	if err := w.checkQuorum(isBegun); err != nil {
		return nil, errors.Join(err, w.Abort())
	}
	return w, nil
}

// tryBegin starts writing the segment's replica on the placement group's disk at position slot. After an error it skips
// that replica.
func (w *Writer) tryBegin(slot int, standby bool) {
	c, err := w.begin(w.view, slot, standby)
	if err != nil {
		w.drop(slot, err)
		return
	}
	w.copies[slot] = c
}

// begin starts writing the segment's replica on the placement group's disk at position slot.
func (w *Writer) begin(view *catalog.State, slot int, standby bool) (*replicaWriter, error) {
	id := w.group.Slots[slot].Disk
	file := topology.SegmentFile(w.id)
	c := &replicaWriter{standby: standby}
	if d, ok := view.Topology.Disk(id); ok {
		c.node = d.Node
		if d.State == topology.DiskLost { // failing later would cost the copy on another disk
			return nil, ErrUnreachable
		}
	}

	if m, here := w.store.LocalDisk(id); here {
		if w.kind < freshFillLimit { // CreateFor checks the higher levels
			if err := m.CheckFill(w.kind); err != nil {
				return nil, err
			}
		}
		to, err := w.store.CreateLocal(m, file, w.purpose)
		if err != nil {
			return nil, err
		}
		c.local = to
		return c, nil
	}

	if !w.store.reaches(view, id) {
		return nil, ErrUnreachable
	}
	if w.store.currentFill(id) >= w.kind {
		return nil, tiering.ErrDiskFull
	}
	disk, err := w.store.Disk(id)
	if err != nil {
		return nil, err
	}

	if w.ended == nil {
		w.ended = make(chan int, len(w.copies))
		w.hash = xxh3.New()
	}
	queue := maxQueuedChunks
	if standby {
		queue = maxStandbyChunks
	}
	c.async = startAsync(disk, file, w.purpose, queue, func() { w.ended <- slot })
	return c, nil
}

func isBegun(*replicaWriter) bool     { return true }
func isDurable(c *replicaWriter) bool { return c.durable }

// count counts the segment's replicas that satisfy a condition, and their distinct nodes.
func (w *Writer) count(which func(*replicaWriter) bool) writeQuorum {
	nodes := map[string]bool{}
	n := 0
	for _, c := range w.copies {
		if c != nil && which(c) {
			n++
			nodes[c.node] = true
		}
	}
	return writeQuorum{n, len(nodes)}
}

// checkQuorum returns an error if the segment's replicas that satisfy a condition do not reach the write quorum.
func (w *Writer) checkQuorum(which func(*replicaWriter) bool) error {
	have := w.count(which)
	if have.reaches(w.need) {
		return nil
	}
	why := errors.Join(w.errs...)
	if why == nil {
		why = ErrNoSecondNode
	}
	return unavailable(fmt.Errorf(
		"segment %s: %d of %d disks of group %d accept it, on %d nodes; a commit needs %d disks on %d nodes: %w",
		w.id, have.copies, len(w.copies), w.group.ID, have.nodes, w.need.copies, w.need.nodes, why))
}

// Write appends to the segment. After an error only Abort may be called.
func (w *Writer) Write(p []byte) (int, error) { return w.content.Write(p) }

// writeStored appends bytes to all copies as they are.
func (w *Writer) writeStored(p []byte) (int, error) {
	leftOutBefore := len(w.errs)
	for slot, c := range w.copies {
		if c == nil || c.local == nil {
			continue
		}
		if _, err := c.local.Write(p); err != nil {
			w.drop(slot, errors.Join(err, c.local.Abort()))
		}
	}
	if w.ended != nil {
		w.send(p)
	}
	if len(w.errs) > leftOutBefore {
		if err := w.checkQuorum(isBegun); err != nil {
			w.recordOutcome(err)
			return 0, err
		}
	}
	return len(p), nil
}

// drop gives up a failed segment copy, and makes new segments avoid its disk.
func (w *Writer) drop(slot int, err error) {
	w.leaveOut(slot, err)
	if w.purpose != tiering.ForData && errors.Is(err, tiering.ErrDiskFull) {
		err = errNoReserve // deletes must avoid the disk, too
	}
	w.store.avoid(w.view, w.group.Slots[slot].Disk, err, errors.Is(err, errLate))
}

func (w *Writer) leaveOut(slot int, err error) {
	w.copies[slot] = nil
	w.errs = append(w.errs, fmt.Errorf("disk %s: %w", w.group.Slots[slot].Disk, err))
}

// send buffers segment bytes for the remote replicas, and queues each full chunk.
func (w *Writer) send(p []byte) {
	w.hash.Write(p)
	w.size += int64(len(p))
	for len(p) > 0 {
		n := min(len(p), chunkBytes-len(w.chunk))
		w.chunk = append(w.chunk, p[:n]...)
		p = p[n:]
		if len(w.chunk) == chunkBytes {
			w.flush()
		}
	}
	w.dropEnded()
}

// flush queues the buffered segment bytes for each remote replica's background writer.
func (w *Writer) flush() {
	chunk := w.chunk
	w.chunk = nil
	if len(chunk) == 0 {
		return
	}
	for slot, c := range w.copies {
		if c != nil && c.async != nil {
			w.push(slot, chunk)
		}
	}
}

// push queues a chunk of the segment for one remote replica. The replica is abandoned if its queue stays full for too
// long.
func (w *Writer) push(slot int, chunk []byte) {
	l := w.copies[slot].async
	select {
	case l.chunks <- chunk:
		return
	default:
	}
	if w.copies[slot].standby && w.sufficeWithout(slot) {
		w.dropStandby(slot)
		return
	}

	late := time.NewTimer(w.stallTimeoutWith(slot))
	defer late.Stop()
	for w.copies[slot] != nil {
		select {
		case l.chunks <- chunk:
			return
		case ended := <-w.ended:
			w.collect(ended)
		case <-late.C:
			w.dropLate(slot)
		}
	}
}

// stallTimeoutWith returns how long one stalled replica may delay the segment write: only briefly if the quorum does
// not need it.
func (w *Writer) stallTimeoutWith(slot int) time.Duration {
	if w.sufficeWithout(slot) {
		return spareStallTimeout
	}
	return w.stallTimeout([]int{slot})
}

// sufficeWithout reports whether the other copies reach the write quorum. Standby copies do not count.
func (w *Writer) sufficeWithout(slot int) bool {
	isOther := func(c *replicaWriter) bool { return c != w.copies[slot] && !c.standby }
	return w.count(isOther).reaches(w.need)
}

// stallTimeout returns how long stalled copies that the commit needs may delay the segment write.
func (w *Writer) stallTimeout(slots []int) time.Duration {
	if tiering.IsSlow(w.group.Tier) { // the disks of any other group may be idle too
		return briefStallTimeout + tiering.SpinUpTime
	}
	late := map[string]bool{}
	for _, slot := range slots {
		late[w.group.Slots[slot].Disk] = true
	}
	if !w.fixedGroup && w.store.hasAlternative(w.view, late) {
		return briefStallTimeout
	}
	return stallTimeout
}

// dropLate gives up a segment copy whose write has timed out.
func (w *Writer) dropLate(slot int) {
	w.copies[slot].async.cancel(errLate)
	w.drop(slot, errLate)
}

// dropStandby gives up a standby copy that is behind the other copies. That is no failure of its disk.
func (w *Writer) dropStandby(slot int) {
	w.copies[slot].async.cancel(context.Canceled)
	w.leaveOut(slot, errAvoided)
}

// dropEnded abandons the segment replicas whose background writer has failed.
func (w *Writer) dropEnded() {
	for {
		select {
		case slot := <-w.ended:
			w.collect(slot)
		default:
			return
		}
	}
}

// collect records the result of one replica's background writer, after comparing the disk's size and hash with the sent
// data.
func (w *Writer) collect(slot int) {
	c := w.copies[slot]
	if c == nil {
		return // it was given up before
	}
	if c.local == nil && errors.Is(c.async.err, tiering.ErrDiskFull) {
		w.store.answers.recordRefusal(w.group.Slots[slot].Disk)
	}
	if c.async.err != nil {
		w.drop(slot, c.async.err)
		return
	}
	got := c.async.receipt
	garbledInTransit := c.local == nil && (got.Size != w.size || got.Hash != hashText(w.hash))
	if garbledInTransit && !failpoint.On(failpoint.TrustReceipt) {
		w.drop(slot, fmt.Errorf("%w: the disk received %d bytes with hash %s; %d bytes with hash %s were sent",
			tiering.ErrCorrupt, got.Size, got.Hash, w.size, hashText(w.hash)))
		return
	}
	c.durable = true
	c.receipt = c.async.receipt
}

// Commit makes the segment durable on all disks at the same time, and returns the stripe
// for the catalog commit. It does not wait for late disks of other nodes if the others
// suffice: the stripe then has no copy there. After an error no copy is left, except on
// disks that failed or cannot be reached; those are garbage.
func (w *Writer) Commit() (topology.NewStripe, error) {
	if err := w.content.Close(); err != nil {
		return topology.NewStripe{}, errors.Join(err, w.Abort())
	}

	w.flush()
	for _, c := range w.copies {
		if c != nil && c.async != nil {
			close(c.async.chunks)
		}
	}
	w.commitLocal()
	w.awaitAsync()

	st := topology.NewStripe{
		Stripe: topology.Stripe{ID: w.id, Group: w.group.ID},
		Placed: make([]string, len(w.copies)),
	}
	for slot, c := range w.copies {
		if c != nil {
			st.Placed[slot] = w.group.Slots[slot].Disk
			st.Data = []topology.Shard{{Segment: w.id, Bytes: c.receipt.Size, Hash: c.receipt.Hash}}
		}
	}

	err := w.checkQuorum(isDurable)
	w.recordOutcome(err)
	w.copies = nil
	if err != nil {
		return topology.NewStripe{}, errors.Join(err, w.store.Discard(w.view.Index(), st))
	}
	return st, nil
}

// commitLocal commits the copies on disks of this node, at the same time if there are
// several copies.
func (w *Writer) commitLocal() {
	alone := w.count(isBegun).copies == 1
	for slot, c := range w.copies {
		switch {
		case c == nil || c.local == nil:
		case alone:
			w.commitSync(slot)
		default:
			w.commitAsync(slot)
		}
	}
}

func (w *Writer) commitSync(slot int) {
	c := w.copies[slot]
	receipt, err := c.local.Commit()
	if err != nil {
		w.drop(slot, err)
		return
	}
	c.durable = true
	c.receipt = receipt
}

func (w *Writer) commitAsync(slot int) {
	if w.ended == nil {
		w.ended = make(chan int, len(w.copies))
	}
	c := w.copies[slot]
	ended := w.ended
	c.async = &asyncWriter{cancel: func(error) {}} // a commit that is late is left behind
	go func() {
		defer func() { ended <- slot }()
		defer contain.Recover("writing a shard", &c.async.err)
		c.async.receipt, c.async.err = c.local.Commit()
	}()
}

// awaitAsync waits until every replica's background writer has finished or timed out.
func (w *Writer) awaitAsync() {
	if w.ended == nil {
		return
	}

	late := time.NewTimer(w.stallTimeout(w.pendingSlots()))
	defer late.Stop()
	hurry := false
	for pending := w.pendingSlots(); len(pending) > 0; pending = w.pendingSlots() {
		i := slices.IndexFunc(pending, func(slot int) bool { return w.copies[slot].standby })
		if i >= 0 && w.checkQuorum(isDurable) == nil {
			w.dropStandby(pending[i])
			continue
		}
		if !hurry && w.checkQuorum(isDurable) == nil {
			hurry = true
			late.Reset(spareStallTimeout)
		}
		select {
		case slot := <-w.ended:
			w.collect(slot)
		case <-late.C:
			for _, slot := range pending {
				w.dropLate(slot)
			}
		}
	}
}

// pendingSlots returns the placement group positions of the segment replicas that are not durable yet.
func (w *Writer) pendingSlots() []int {
	var slots []int
	for slot, c := range w.copies {
		if c != nil && !c.durable {
			slots = append(slots, slot)
		}
	}
	return slots
}

// Abort discards the segment. It does nothing after Commit or a first Abort.
func (w *Writer) Abort() error {
	var errs []error
	for _, c := range w.copies {
		switch {
		case c == nil:
		case c.local != nil:
			errs = append(errs, c.local.Abort())
		default:
			c.async.cancel(context.Canceled)
		}
	}
	return errors.Join(errs...)
}

// schemeOf derives a new stripe's redundancy scheme. st.Placed must have an element for each disk of the placement
// group.
func schemeOf(st topology.NewStripe) tiering.Scheme {
	if len(st.Data) > 1 {
		return tiering.Scheme{Data: len(st.Placed) - len(st.Parity), Parity: len(st.Parity)}
	}
	return tiering.Scheme{Data: 1, Parity: len(st.Placed) - 1}
}
