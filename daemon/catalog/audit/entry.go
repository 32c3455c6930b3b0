package audit

import (
	"cmp"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/wire"
)

// Entry is an entry of the audit log. Before it is in a Log, Times is 0 for an event that is never merged with others.
type Entry = wire.AuditEntry

// The values of Entry.Change for events that change nothing.
const (
	Read       = "read"
	MaskedRead = "masked read"
	Refusal    = "refusal"
)

// maxText is the length in bytes at which names, details and statements are truncated.
const maxText = 2 << 10

func clip(text string) string {
	if len(text) > maxText {
		text = strings.Clone(text[:maxText])
	}
	return strings.ToValidUTF8(text, "")
}

// normalizeEntry returns an entry with only such values as the columns of system.audit can hold.
func normalizeEntry(e Entry) Entry {
	e.Number = 0
	e.Previous = ""
	e.Hash = ""
	e.Time = e.Time.UTC().Truncate(time.Microsecond)
	e.Last = cmp.Or(e.Last, e.Time).UTC().Truncate(time.Microsecond)
	for _, text := range []*string{&e.User, &e.Credential, &e.Via, &e.Object, &e.Detail, &e.Query} {
		*text = clip(*text)
	}
	return e
}

// Key is equal for the events that share an entry.
func Key(e Entry) string {
	return strings.Join([]string{e.User, e.Credential, e.Via, e.Change, e.Object, e.Columns, e.Detail, e.Query}, "\x00")
}

// mergeEntries returns an open entry with more events.
func mergeEntries(e, more Entry) Entry {
	if more.Time.Before(e.Time) {
		e.Time = more.Time
	}
	if !more.Last.Before(e.Last) {
		e.Last = more.Last
		e.Version = more.Version
	}
	e.Times += more.Times
	e.Added += more.Added
	e.Deleted += more.Deleted
	return e
}

// overflow returns an event without its particulars, so that all such events of a user share an entry.
func overflow(e Entry) Entry {
	return Entry{
		Time:    e.Time,
		Last:    e.Last,
		Times:   max(e.Times, 1),
		User:    e.User,
		Change:  e.Change,
		Added:   e.Added,
		Deleted: e.Deleted,
		Detail:  "too many different events; their details are omitted",
	}
}

// sizeOf estimates the memory of an entry, in bytes.
func sizeOf(e Entry) int {
	const overhead = 400
	return overhead + len(e.User) + len(e.Credential) + len(e.Via) + len(e.Object) + len(e.Columns) + len(e.Detail) +
		len(e.Query)
}
