package catalog

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/tabledef"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/span"
)

// Positions of a change feed. Package feed moves them.
const (
	feedPosition = naming.FeedSuffix // the source table's last version whose changes are in the feed

	feedStart  = "start/0" // the offsets, under the names that a topic uses
	feedEnd    = "end/0"
	feedSince  = "since"  // the oldest version after which the feed has all changes
	feedOrigin = "origin" // Recovery.Number when the offsets were assigned
)

// Feed is the change feed of a table in one catalog state. It is immutable.
type Feed struct {
	Source, Table  *Snapshot
	Start, End     int64   // the offsets of the changes that a reader may request
	Since, Reached Version // these changes lead from one version of Source to the other
	Retention      time.Duration

	// IsBroken means that the changes after Reached are unknown, or that readers may have seen other changes at the
	// next offsets. The feed must restart.
	IsBroken bool

	state   *State
	layouts []tabledef.FeedLayout
}

// FeedOf returns the change feed of a table, given the name of the table or of its feed.
func FeedOf(s *State, name string) (*Feed, error) {
	source, err := s.tableNamed(name)
	if err != nil {
		return nil, err
	}
	if source.kind == wire.KindFeed {
		source, err = s.tableOf(source.traits().ParentName(name), fmt.Sprint(source.parent))
		if err != nil {
			return nil, err
		}
	}
	t := s.TableStore.companion(source.id, wire.KindFeed)
	if t == nil {
		return nil, errNoFeed(name)
	}

	reached, _ := source.positions.Get(feedPosition)
	return &Feed{
		Source:    source.newest,
		Table:     t.newest,
		state:     s,
		layouts:   t.layouts,
		Retention: feedRetention(source.options),
		Start:     t.positionNumber(feedStart),
		End:       t.positionNumber(feedEnd),
		Since:     Version(t.positionNumber(feedSince)),
		Reached:   Version(reached.Retain),
		IsBroken:  reached.Lost || reached.Retain == 0 || t.positionNumber(feedOrigin) != int64(s.recovery.Number),
	}, nil
}

func errNoFeed(table string) error {
	return fault.Errorf(fault.TableNotFound, "table %q has no change feed", table).
		WithHint("ALTER TABLE %s SET (changes = '7 days')", naming.SQLName(table))
}

// HasFeed reports whether a table exists and has a change feed.
func HasFeed(s *State, table string) bool {
	_, exists := findFeed(s, table)
	return exists
}

// findFeed returns the change feed of the table with a name.
func findFeed(s *State, table string) (*tableState, bool) {
	id := s.Namespace.TableID(table)
	feed := s.TableStore.companion(id, wire.KindFeed)
	return feed, feed != nil
}

// positionNumber returns the value of a position that holds a number, or 0.
func (t *tableState) positionNumber(name string) int64 {
	p, _ := t.positions.Get(name)
	n, _ := strconv.ParseInt(p.Value, 10, 64)
	return n
}

// setPositionNumber sets a position of t, an unpublished copy.
func (t *tableState) setPositionNumber(s *State, name string, n int64) {
	p := wire.Position{Name: name, Value: strconv.FormatInt(n, 10), Moved: s.time}
	collections.Edit(&t.positions).Set(name, storedPosition{Position: p, Index: s.index})
}

func feedRetention(o wire.TableOptions) time.Duration {
	d, _ := span.Parse(o.Changes) // 0 without a feed
	return d
}

// IsBehind reports whether the feed must advance or restart.
func (f *Feed) IsBehind() bool { return f.IsBroken || f.Reached < f.Source.Version }

// Snapshot returns the source table at the version that the feed has reached.
func (f *Feed) Snapshot() (*Snapshot, error) {
	return f.state.Snapshot(f.Source.Name, expr.At{Version: int64(f.Reached)})
}

func (f *Feed) move(name string, to int64) MovePosition {
	return MovePosition{
		Table: f.Table.ID,
		Name:  name,
		From:  f.state.TableStore.Position(f.Table.ID, name).Value,
		To:    strconv.FormatInt(to, 10),
	}
}

func (f *Feed) reach(v Version) MovePosition {
	from := f.state.TableStore.Position(f.Source.ID, feedPosition).Value
	return MovePosition{
		Table:  f.Source.ID,
		Name:   feedPosition,
		From:   from,
		To:     strconv.FormatInt(int64(v), 10),
		Retain: v,
	}
}

// Advance returns the moves that must commit with the changes up to a version, whose offsets end before end.
func (f *Feed) Advance(to Version, end int64) []MovePosition {
	return []MovePosition{f.reach(to), f.move(feedEnd, end)}
}

// Expire returns the moves that end the readability of the changes up to a version, whose offsets end before start.
func (f *Feed) Expire(upTo Version, start int64) []MovePosition {
	return []MovePosition{f.move(feedSince, int64(upTo)).AsCleanup(), f.move(feedStart, start).AsCleanup()}
}

// Restart returns the moves that continue a feed at the newest version, so that all its readers get an error. The
// offsets jump to the time in microseconds, which is beyond every offset that was assigned before a restore or a
// recovery.
func (f *Feed) Restart(now time.Time) (moves []MovePosition) {
	reach := f.reach(f.Source.Version)
	if reach.From != "" {
		// a lost position cannot move
		moves = append(moves, MovePosition{Table: reach.Table, Name: reach.Name, From: reach.From})
		reach.From = ""
	}
	next := max(f.End+1, now.UnixMicro())
	moves = append(moves, f.Expire(f.Source.Version, next)...)
	return append(moves, reach, f.move(feedEnd, next), f.move(feedOrigin, int64(f.state.recovery.Number)))
}

// CheckSince returns fault.VersionNotFound unless the feed has, or will have, all changes after a version.
func (f *Feed) CheckSince(v Version) error {
	switch {
	case v > f.Source.Version:
		return fault.Errorf(fault.VersionNotFound, "table %q has no version %d; the newest is %d",
			f.Source.Name, v, f.Source.Version)
	case f.IsBroken:
		return f.Gap(fmt.Sprintf("after version %d", v))
	case v < f.Since:
		return f.Gap(fmt.Sprintf("between versions %d and %d", v, f.Since))
	case v <= f.state.TableStore.lastFormerVersion(f.Source.Name, f.Source.ID):
		return fault.Errorf(fault.VersionNotFound, "version %d of table %q is ambiguous, "+
			"because another table with a change feed has had this name and version", v, f.Source.Name).
			WithHint("begin with a snapshot, and continue from its position: tarn changes %s",
				fault.ShellWord(f.Source.Name))
	}
	return f.state.TableStore.CheckUnambiguous(f.Source, v)
}

func checkSince(s *State, t *tableState, v Version) error {
	if t.kind != wire.KindFeed {
		return fault.Errorf(fault.InvalidArgument, "SINCE VERSION applies to a change feed, not to table %q", t.name).
			WithHint("FROM %s%s SINCE VERSION %d", t.name, naming.FeedSuffix, v)
	}
	f, err := FeedOf(s, t.name)
	if err != nil {
		return err
	}
	return f.CheckSince(v)
}

// Gap returns the error for a reader that needs changes which the feed lacks, such as those "after version 3".
func (f *Feed) Gap(which string) *fault.Error {
	return fault.Errorf(fault.VersionNotFound, "the change feed of table %q lacks the changes %s: "+
		"they have expired, or the feed was created or restarted later", f.Source.Name, which).
		WithHint("discard the saved position, and begin with a snapshot: tarn changes %s",
			fault.ShellWord(f.Source.Name))
}

// beginFeed sets the positions of an empty feed and of its source, which are unpublished copies.
func (s companionSync) beginFeed(source, feed *tableState) {
	feed.layouts = []tabledef.FeedLayout{s.layoutOf(source, 1)}
	version := int64(source.newest.Version)
	set := func(t *tableState, name string, value, retain int64) {
		p := wire.Position{Name: name, Value: strconv.FormatInt(value, 10), Moved: s.time, Retain: retain}
		collections.Edit(&t.positions).Set(name, storedPosition{Position: p, Index: s.index})
	}
	set(source, feedPosition, version, version)
	set(feed, feedSince, version, 0)
	if s.TableStore.lastFormerVersion(source.name, 0) > 0 || s.mayHaveLostTopics() {
		// a Kafka consumer may still have an offset of the earlier feed
		set(feed, feedStart, s.time.UnixMicro(), 0)
		set(feed, feedEnd, s.time.UnixMicro(), 0)
	}
	set(feed, feedOrigin, int64(s.recovery.Number), 0)
}

// feed completes the definition of t's change feed. It has t's field ids, so that renames and t's rules apply to it.
func (t *tableState) feed(feed *tableState) (*tableState, error) {
	own := naming.FeedFields()
	columns := &schema.Schema{ID: 1, Fields: slices.Clone(own)}
	for _, f := range t.newest.StoredFields() {
		isTaken := columns.Index(f.Name) >= 0 || columns.ByID(f.ID) >= 0
		isReserved := strings.HasPrefix(ident.Fold(f.Name), "tarn.")
		if isTaken || isReserved {
			return nil, fault.Errorf(fault.InvalidArgument,
				"table %q cannot have both a change feed and the column %q, because the feed reserves that name",
				t.name, f.Name).
				WithHint("give the column another name")
		}
		columns.Fields = append(columns.Fields, schema.Field{
			ID:       f.ID,
			Name:     f.Name,
			Type:     f.Type,
			Nullable: true,
			Origin:   f.Origin,
		})
	}
	for i, key := range feed.sort {
		feed.sort[i].FieldID = own[key.FieldID-1].ID
	}
	feed.schemas[1] = columns
	feed.lastField = max(t.lastField, own[len(own)-1].ID)
	if err := columns.Validate(); err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "the change feed of table %q: %w", t.name, err)
	}
	return feed, nil
}
