package catalog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/legal"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/schema"
)

func init() { register(&SetHold{}, &ReleaseHold{}) }

// A legal hold ends by its date, or when an administrator releases it. Until then, each command that would remove its
// rows is rejected here, whoever sends it. The rules are in the package legal.

// maxLegalHolds limits the legal holds of a table.
const maxLegalHolds = 1000

// legalHold is a legal hold of a table. Like legal.Hold, it is part of the disk format.
type legalHold struct {
	legal.Hold
	Commit *Commit `json:"commit,omitempty"` // the held version's commit, which retention may have dropped since
}

// SetHold sets a legal hold, or extends the hold with the same name.
type SetHold wire.SetHold

func (*SetHold) kind() changeKind { return changeKind{"set_hold", 0} }

func (c *SetHold) audit(before *State, _ Result) audit.Entry {
	on := "table " + c.Table
	if c.Partition != "" {
		on += ", partition " + c.Partition
	}
	if c.Version != 0 {
		on += fmt.Sprintf(", version %d", c.Version)
	}
	if len(c.Vaults) > 0 {
		on += ", vault " + strings.Join(c.Vaults, " and ")
	}

	h := legal.Hold{Until: c.end(before.time), Locked: c.Locked, Reason: c.Reason}
	return audit.Entry{Change: "hold create", Object: c.Name, Detail: on + ", " + h.String()}
}

func (c *SetHold) apply(s *State) (Result, error) {
	if err := c.check(); err != nil {
		return Result{}, err
	}
	old, err := s.tableNamed(c.Table)
	if err != nil {
		return Result{}, err
	}
	if err := old.newest.Check(tablekind.Hold); err != nil {
		return Result{}, err
	}
	next, err := c.newHold(s, old)
	if err != nil {
		return Result{}, err
	}

	t := *old
	t.putLegalHold(next, s.ExpiryTime())
	if len(t.legalHolds) > maxLegalHolds {
		return Result{}, fault.Errorf(fault.LimitExceeded, "table %q has %d holds, which is the limit",
			t.name, maxLegalHolds).
			WithHint("tarn hold list")
	}
	s.TableStore.set(&t)
	return Result{Table: t.newest, Version: t.newest.Version}, nil
}

// check validates a request for a legal hold without looking at the catalog state.
func (c *SetHold) check() error {
	switch {
	case len(c.Reason) > base.MaxKeyBytes:
		return fault.Errorf(fault.InvalidArgument, "the reason of hold %q has %d bytes; the limit is %d",
			c.Name, len(c.Reason), base.MaxKeyBytes)
	case c.For != 0 && !c.Until.IsZero():
		return fault.Errorf(fault.InvalidArgument, "hold %q has both a duration and an end date", c.Name).
			WithHint("use --for or --until")
	case c.Partition != "" && c.Version != 0:
		return fault.Errorf(fault.InvalidArgument, "hold %q is on a partition and on a version", c.Name).
			WithHint("set two holds")
	}
	return base.CheckText("hold name", c.Name, base.MaxIDBytes)
}

func (c *SetHold) newHold(s *State, t *tableState) (h legalHold, err error) {
	h.Hold = legal.Hold{
		Name:    c.Name,
		Version: c.Version,
		Until:   c.end(s.time),
		Locked:  c.Locked,
		Reason:  c.Reason,
		Set:     s.time,
		Since:   int64(t.newest.Version),
		By:      audit.Names(s.by),
	}
	if c.Partition != "" {
		h.Partition, err = t.partitionNamed(c.Partition)
		if err != nil {
			return h, err
		}
	}
	if c.Version != 0 {
		at, err := s.Snapshot(t.name, expr.At{Version: c.Version})
		if err != nil {
			return h, err
		}
		h.Commit = &at.Commit
	}

	in, before := s.TableStore.legalHoldNamed(s.ExpiryTime(), c.Name)
	if in != nil && in.id != t.id {
		return h, fault.Errorf(fault.InvalidArgument, "hold %q already exists on table %q", c.Name, in.name).
			WithHint("choose another name; tarn hold list shows the holds")
	}
	vaults := c.Vaults
	if in == nil {
		vaults = slices.Concat(vaults, s.Vaults.OnlyRegistered(t.vaultsOf(h)))
	}
	h.Vaults, err = s.Vaults.PlacesOf(vaults)
	if err != nil {
		return h, err
	}
	if in != nil {
		h.Hold, err = before.Extend(h.Hold)
		if err != nil {
			return h, err
		}
	}
	return h, h.Check(s.time)
}

// end returns a new legal hold's end date, or zero for none.
func (c *SetHold) end(now time.Time) time.Time {
	if c.For != 0 {
		return now.Add(c.For)
	}
	return c.Until.UTC().Round(0)
}

// ReleaseHold ends a legal hold now. Version expiry later removes the hold, and the segments that only the held version
// needed.
type ReleaseHold wire.ReleaseHold

func (*ReleaseHold) kind() changeKind { return changeKind{"release_hold", onFollower | onFullDisk} }

func (c *ReleaseHold) audit(before *State, _ Result) audit.Entry {
	in, _ := before.TableStore.legalHoldNamed(before.ExpiryTime(), c.Name)
	return audit.Entry{Change: "hold release", Object: c.Name, Detail: "table " + in.name}
}

func (c *ReleaseHold) apply(s *State) (Result, error) {
	old, h := s.TableStore.legalHoldNamed(s.ExpiryTime(), c.Name)
	if old == nil {
		return Result{}, fault.Errorf(fault.InvalidArgument, "hold %q does not exist", c.Name).
			WithHint("tarn hold list")
	}
	released, err := h.Release(s.ExpiryTime())
	if err != nil {
		return Result{}, err
	}

	t := *old
	t.putLegalHold(legalHold{released, h.Commit}, s.ExpiryTime())
	s.TableStore.set(&t)
	return Result{Table: t.newest, Version: t.newest.Version}, nil
}

// partitionNamed returns the values of a partition from its text, as in "country=DE/day=2026-12-24". Trailing values
// may be omitted.
func (t *tableState) partitionNamed(text string) (found []schema.PartitionValue, err error) {
	texts := map[string]string{} // maps partition keys to their text
	for seg := range t.Live().All() {
		for n := range seg.Partition {
			values := seg.Partition[:n+1]
			key := schema.PartitionKey(values)
			if _, known := texts[key]; known {
				continue
			}
			texts[key] = t.newest.PartitionText(values)
			if texts[key] != text {
				continue
			}
			if found != nil { // such as null and the text NULL
				return nil, fault.Errorf(fault.InvalidArgument, "table %q has several partitions named %s",
					t.name, text).
					WithHint("hold the whole table")
			}
			found = values
		}
	}
	if found != nil {
		return found, nil
	}
	near := fault.DidYouMean(text, slices.Sorted(maps.Values(texts)))
	return nil, fault.Errorf(fault.InvalidArgument, "table %q has no partition %q%s", t.name, text, near).
		WithHint("tarn segment list %s lists the partitions", fault.ShellWord(t.name))
}

// putLegalHold stores a legal hold in t, a copy of its table, replacing the active hold with the same name.
func (t *tableState) putLegalHold(h legalHold, now time.Time) {
	t.legalHolds = slices.Clone(t.legalHolds)
	i := slices.IndexFunc(t.legalHolds, func(old legalHold) bool { return old.Name == h.Name && old.Active(now) })
	if i < 0 {
		t.legalHolds = append(t.legalHolds, h)
		return
	}
	t.legalHolds[i] = h
}

// legalHoldNamed finds an active legal hold by name, and its table. The table is nil if there is none.
func (ts *TableStore) legalHoldNamed(now time.Time, name string) (in *tableState, found legalHold) {
	ts.tables.Scan(func(_ TableID, t *tableState) bool {
		i := slices.IndexFunc(t.legalHolds, func(h legalHold) bool { return h.Name == name && h.Active(now) })
		if i >= 0 {
			in = t
			found = t.legalHolds[i]
		}
		return in == nil
	})
	return in, found
}

func (h legalHold) describe(t *Snapshot) wire.Hold {
	return wire.Hold{
		Name:      h.Name,
		Table:     t.Name,
		Partition: t.PartitionText(h.Partition),
		Version:   h.Version,
		Until:     h.Until,
		Locked:    h.Locked,
		Reason:    h.Reason,
		Set:       h.Set,
		By:        h.By,
		Vaults:    h.VaultNames(),
	}
}

// LegalHolds returns the legal holds that have not ended, ordered by name.
func LegalHolds(s *State) []wire.Hold {
	all := []wire.Hold{}
	s.TableStore.tables.Scan(func(_ TableID, t *tableState) bool {
		for _, h := range t.legalHolds {
			if !h.Active(s.ExpiryTime()) {
				continue
			}
			all = append(all, h.describe(t.newest))
		}
		return true
	})
	slices.SortFunc(all, func(a, b wire.Hold) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// checkLegalHolds rejects a change to a table if an active legal hold forbids it, as the function forbids decides.
func (t *tableState) checkLegalHolds(now time.Time, change string, forbids func(legalHold) bool) error {
	for _, h := range t.legalHolds {
		if h.Active(now) && forbids(h) {
			return h.Refusal(change)
		}
	}
	return nil
}

// CheckHeld returns an error if a legal hold covers any of the given segments of a table.
func CheckHeld(s *State, table TableID, segments []*Segment) error {
	t, ok := s.TableStore.tables.Get(table)
	if !ok {
		return nil
	}
	return t.checkLegalHolds(s.ExpiryTime(), t.removalRefusal(), func(h legalHold) bool {
		return slices.ContainsFunc(segments, func(seg *Segment) bool { return h.Covers(seg.Partition) })
	})
}

// IsHeld reports whether a legal hold covers a segment's live rows.
func IsHeld(s *State, table TableID, seg *Segment) bool {
	t, ok := s.TableStore.tables.Get(table)
	return ok && t.isHeld(seg, s.ExpiryTime())
}

func (t *tableState) isHeld(seg *Segment, now time.Time) bool {
	return slices.ContainsFunc(t.legalHolds, func(h legalHold) bool { return h.Active(now) && h.Covers(seg.Partition) })
}

// rows counts the rows in these segments that the legal hold covers.
func (h legalHold) rows(of []*Segment) (n int64) {
	for _, seg := range of {
		if h.Covers(seg.Partition) {
			n += seg.LiveRows()
		}
	}
	return n
}

// checkHeldRows rejects a commit that removes rows under a legal hold. A merge may replace their segments if the row
// count stays the same.
func (c *CommitSegments) checkHeldRows(s *State, t *tableState, changes map[SegmentID]segmentChange) error {
	if len(changes) > 0 && c.Operation != mvcc.OperationMerge {
		if err := s.checkParentHolds(t); err != nil {
			return err
		}
	}
	if len(t.legalHolds) == 0 {
		return nil
	}
	var before, after []*Segment
	for id, change := range mvcc.InOrder(changes) {
		seg := s.TableStore.liveEntry(t, id)
		if seg == nil {
			continue
		}
		before = append(before, seg)
		if change.deleted != nil {
			left := *seg
			left.Deleted = change.deleted
			after = append(after, &left)
		}
	}
	if c.Operation == mvcc.OperationMerge {
		for _, seg := range c.newSegments(0) {
			after = append(after, &seg)
		}
	}
	return t.checkLegalHolds(s.ExpiryTime(), t.removalRefusal(), func(h legalHold) bool {
		return h.rows(after) < h.rows(before)
	})
}

func (t *tableState) removalRefusal() string {
	return fmt.Sprintf("rows of table %q cannot be removed", t.name)
}

// checkHeldRollback rejects a rollback that removes rows under a legal hold. ended and again are the segment entries
// that it removes and adds.
//
// Since a hold was set, held rows were only added. So a version from that period with the same row count has the same
// rows, even after merges. An older version may have different rows.
func (t *tableState) checkHeldRollback(now time.Time, to Version, ended, again []*Segment) error {
	return t.checkLegalHolds(now, t.removalRefusal(), func(h legalHold) bool {
		lost := h.rows(ended)
		return lost > h.rows(again) || (lost > 0 && int64(to) < h.Since)
	})
}

// checkHeldColumn rejects a change of a column, "dropped" or "renamed", in rows under a legal hold. A held version has
// its own schema.
func (t *tableState) checkHeldColumn(now time.Time, column, changed string) error {
	change := fmt.Sprintf("column %q of table %q cannot be %s", column, t.name, changed)
	return t.checkLegalHolds(now, change, func(h legalHold) bool { return h.Version == 0 })
}

// checkHeldType rejects a new type for a column with rows under a legal hold, unless all values read as before. Schema
// evolution gets fault.SchemaMismatch, so that only the record that needs the type is rejected.
func (t *tableState) checkHeldType(now time.Time, w wire.Widen) error {
	i := t.newest.Schema.Index(w.Column)
	to, err := schema.ParseType(w.Type)
	if i < 0 || err != nil {
		return nil // widenColumn reports it
	}
	f := t.newest.Schema.Fields[i]
	if !slices.ContainsFunc(schema.TypeChanges(f.Name, f.Type, to), altersValues) {
		return nil
	}

	err = t.checkHeldColumn(now, f.Name, fmt.Sprintf("converted to %.80s", schema.TypeText(to)))
	if err != nil && w.IsAutomatic {
		return fault.Errorf(fault.SchemaMismatch, "table %q: column %q does not become %.80s automatically: "+
			"a legal hold keeps its values", t.name, f.Name, schema.TypeText(to)).
			WithHint("correct the values, or load them into another column")
	}
	return err
}

// altersValues reports whether a change does more than add a struct field, or digits to an integer or a decimal. Even a
// wider float shows other digits.
func altersValues(c schema.TypeChange) bool {
	if c.From == nil {
		return false
	}
	isExact := arrow.IsInteger(c.From.ID()) || arrow.IsDecimal(c.From.ID())
	return c.To == nil || !isExact || !schema.Widens(c.From, c.To)
}

// heldVersion returns the commit of a version that a legal hold keeps.
func (t *tableState) heldVersion(v Version) (Commit, bool) {
	for _, h := range t.legalHolds {
		if h.Commit != nil && h.Commit.Version == v {
			return *h.Commit, true
		}
	}
	return Commit{}, false
}

// isHeldEntry reports whether a segment entry belongs to a version under a legal hold.
func (t *tableState) isHeldEntry(seg *Segment) bool {
	return slices.ContainsFunc(t.legalHolds, func(h legalHold) bool {
		return h.Commit != nil && seg.Since() <= h.Commit.Version && h.Commit.Version < seg.Removed
	})
}

// lastingLegalHolds returns the active legal holds, and ended holds whose version a query still reads.
func (t *tableState) lastingLegalHolds(now time.Time, inUse []TableVersion) (lasting []legalHold) {
	for _, h := range t.legalHolds {
		if h.Active(now) || slices.Contains(inUse, TableVersion{t.id, Version(h.Version)}) {
			lasting = append(lasting, h)
		}
	}
	return lasting
}

// checkHeldVersions rejects a decoded legal hold whose version or schema is missing.
func (t *tableState) checkHeldVersions() error {
	for _, h := range t.legalHolds {
		if h.Version != 0 && (h.Commit == nil || t.schemas[h.Commit.SchemaID] == nil) {
			return fmt.Errorf("hold %q of table %q refers to a missing version or schema", h.Name, t.name)
		}
	}
	return nil
}
