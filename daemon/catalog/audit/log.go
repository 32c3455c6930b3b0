package audit

import (
	"fmt"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/internal/auditchain"
	"github.com/tarnlake/tarn/internal/tuning"
)

// MergeWindow is how long an open entry counts events.
var MergeWindow = tuning.Period(time.Hour)

// Limits for the entries of one user in a Log, in bytes. Each class of events has its own limit.
const (
	maxRefusalBytes = 1 << 20
	maxReadBytes    = 4 << 20
	maxChangeBytes  = 8 << 20
)

// stalledAfter is the age of a sealed entry which shows that system.audit cannot be written.
const stalledAfter = 15 * time.Minute

// Ends has both ends of the hash chain. Its JSON is part of the disk format.
type Ends struct {
	Expired int64          `json:"expired,omitempty"` // number of the last entry that retention has removed
	Head    wire.AuditLink `json:"head"`              // the link of the newest sealed or stored entry
}

// Log has the open and the sealed entries. It is immutable: its methods return another log that shares its entries.
type Log struct {
	Ends
	open   collections.Map[string, Entry]     // the open entries, by Key
	sealed collections.Map[int64, Entry]      // the sealed entries, by number, up to Head
	bytes  collections.Map[quotaAccount, int] `hash:"-"` // the memory that the open and sealed entries take
}

// quotaAccount is the class of an event, as one letter, followed by its user.
type quotaAccount string

// Classes of events.
const (
	changes  = 'c'
	reads    = 'r'
	refusals = 'x'
)

func accountOf(e Entry) quotaAccount {
	switch e.Change {
	case Refusal:
		return quotaAccount(string(refusals) + e.User)
	case Read, MaskedRead:
		return quotaAccount(string(reads) + e.User)
	}
	return quotaAccount(string(changes) + e.User)
}

// NewLog returns an empty audit log.
func NewLog() Log {
	return Log{
		open:   collections.NewMap[string, Entry](),
		sealed: collections.NewMap[int64, Entry](),
		bytes:  collections.NewMap[quotaAccount, int](),
	}
}

func (l Log) clone() Log {
	collections.Edit(&l.open)
	collections.Edit(&l.sealed)
	collections.Edit(&l.bytes)
	return l
}

// With returns the log with an event. It never removes an entry. If the event's user has reached a limit, the event is
// only counted.
func (l Log) With(e Entry) Log {
	e = normalizeEntry(e)
	if !l.Fits(e) {
		e = overflow(e)
	}

	l = l.clone()
	key := Key(e)
	old, isOpen := l.open.Get(key)
	switch {
	case e.Times == 0:
		e.Times = 1
		l.seal(e)
	case isOpen && e.Time.Sub(old.Time) < MergeWindow:
		l.open.Set(key, mergeEntries(old, e))
		return l
	case isOpen:
		l.seal(old)
		fallthrough
	default:
		l.open.Set(key, e)
	}
	l.charge(e, sizeOf(e))
	return l
}

// Fits reports whether With keeps the particulars of an event. Changes have a limit only while system.audit cannot be
// written.
func (l Log) Fits(e Entry) bool {
	a := accountOf(e)
	used, _ := l.bytes.Get(a)
	switch {
	case used < maxRefusalBytes: // below the lowest limit
		return true
	case e.Times > 0 && l.open.Contains(Key(normalizeEntry(e))): // the event has an open entry
		return true
	case a[0] == refusals:
		return false
	case a[0] == reads:
		return used < maxReadBytes
	}

	oldest, waits := l.sealed.Get(l.sealed.Min())
	return used < maxChangeBytes || !waits || e.Time.Sub(oldest.Last) < stalledAfter
}

func (l *Log) charge(e Entry, bytes int) {
	a := accountOf(e)
	if used, _ := l.bytes.Get(a); used+bytes > 0 {
		l.bytes.Set(a, used+bytes)
	} else {
		l.bytes.Delete(a)
	}
}

func (l *Log) seal(e Entry) {
	e.Number = l.Head.Number + 1
	e.Previous = l.Head.Hash
	e.Hash = auditchain.Hash(e)
	l.Head = auditchain.Link(e)
	l.sealed.Set(e.Number, e)
}

// Seal returns the log in which the open entries that began until a time are sealed.
func (l Log) Seal(until time.Time) Log {
	l = l.clone()
	for _, e := range l.Open() {
		if !e.Time.After(until) {
			l.open.Delete(Key(e))
			l.seal(e)
		}
	}
	return l
}

// Store returns the log without its n oldest sealed entries, of which the first has a hash. ok is false if it has no
// such entries.
func (l Log) Store(first string, n int64) (_ Log, ok bool) {
	if oldest, _ := l.sealed.Get(l.sealed.Min()); oldest.Hash != first || n > int64(l.sealed.Len()) {
		return l, false
	}
	l = l.clone()
	for range n {
		e, _ := l.sealed.Delete(l.sealed.Min())
		l.charge(e, -sizeOf(e))
	}
	return l, true
}

// Stored returns the number of the newest entry in system.audit.
func (l Log) Stored() int64 { return l.Head.Number - int64(l.sealed.Len()) }

// Sealed returns the sealed entries, by number.
func (l Log) Sealed() []Entry { return l.sealed.Values() }

// Open returns the open entries, oldest first.
func (l Log) Open() []Entry {
	all := l.open.Values()
	slices.SortStableFunc(all, func(a, b Entry) int { return a.Time.Compare(b.Time) })
	return all
}

// All returns the sealed entries, followed by the open entries.
func (l Log) All() []Entry { return append(l.Sealed(), l.Open()...) }

// IsLarge reports whether the entries should be stored now. Refusals do not count, so that a flood of them fills no
// disk.
func (l Log) IsLarge() bool {
	total := 0
	for a, used := range l.bytes.Scan {
		if a[0] != refusals {
			total += used
		}
	}
	return total >= maxReadBytes/2
}

// Restore adds an entry from a Raft snapshot to a log that is not shared yet. The log has its Ends, and entries come in
// the order of All.
func (l *Log) Restore(e Entry) error {
	isNext := l.sealed.Len() == 0 || e.Number == l.sealed.Max()+1
	badNumber := e.Number < 0 || e.Number > l.Head.Number || (e.Number > 0 && !isNext)
	switch {
	case e.Change == "" || e.Times < 1 || badNumber:
		return fmt.Errorf("audit entry %d is invalid", e.Number)
	case e.Number == 0:
		if _, isDoubled := l.open.Set(Key(e), e); isDoubled {
			return fmt.Errorf("an open audit entry for %q appears twice", e.Change)
		}
	default:
		l.sealed.Set(e.Number, e)
	}
	l.charge(e, sizeOf(e))
	return nil
}
