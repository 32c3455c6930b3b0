// Package audit is the catalog's audit log. For example, after three appends and a drop:
//
//	12:00:09  etl  token 4x7qz3      table append  orders  3 times
//	12:00:31  ana  certificate 5f1c  table drop    orders
//
// The log is bounded: appends of one client to one table within an hour share one entry, and the oldest entries are evicted
// first. Changes of tables, views and schemas have their own limit, so that a writer cannot push administrative entries out
// of the log.
package audit

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
)

// Caller is the identity of whoever asked for a change. It is zero for a node without certificates,
// and for automatic changes.
type Caller struct {
	Name string `json:"name,omitempty"` // certificate or token name; "node ID" for a node
	Via  string `json:"via,omitempty"`  // "token ID" or "certificate SERIAL"

	Role auth.Role `json:"role,omitempty"` // of the token or certificate
}

// Token returns the id of the caller's access token, or "" if it has logged in otherwise.
func (c Caller) Token() string {
	if id, ok := strings.CutPrefix(c.Via, auth.ViaToken+" "); ok {
		return id
	}
	return ""
}

type callersKey struct{}

// WithCallers returns a context that attributes a catalog change to several clients, such as appends that share a commit.
func WithCallers(ctx context.Context, all []Caller) context.Context {
	return context.WithValue(ctx, callersKey{}, all)
}

// CallersOf returns the clients to record in the audit log for a call: those set by WithCallers, or else the authenticated caller. It is
// empty for an anonymous call.
func CallersOf(ctx context.Context) []Caller {
	if all, ok := ctx.Value(callersKey{}).([]Caller); ok {
		return all
	}
	p, ok := auth.PrincipalOf(ctx)
	if !ok {
		return nil
	}
	name := p.Name
	if p.Role == auth.Node {
		name = nodePrefix + p.Name
	}
	return []Caller{{Name: name, Via: p.Via + " " + p.ID, Role: p.Issued()}}
}

// nodePrefix marks a caller name in the audit log as a node. It has a space, so no client has such a name.
const nodePrefix = "node "

// Named returns the callers with node ids replaced by node names.
func Named(all []Caller, nodeName func(id string) string) []Caller {
	named := slices.Clone(all)
	for i, c := range named {
		if id, ok := strings.CutPrefix(c.Name, nodePrefix); ok {
			named[i].Name = nodePrefix + nodeName(id)
		}
	}
	return named
}

// Names returns the distinct names of callers, as in "ana, etl". After four names, the rest are only counted.
func Names(all []Caller) string {
	names := make([]string, 0, len(all))
	for _, c := range all {
		names = append(names, c.Name)
	}

	slices.Sort(names)
	names = slices.Compact(names)
	if more := len(names) - maxNames; more > 0 {
		names = append(names[:maxNames], fmt.Sprintf("%d more", more))
	}

	return strings.Join(names, ", ")
}

const maxNames = 4

// Entry is an audit log entry: one change, or a client's repeated writes to a table within an hour.
type Entry struct {
	Number uint64    `json:"number"`         // greater is newer
	Time   time.Time `json:"time"`           // of the first change
	Last   time.Time `json:"last,omitzero"`  // of the last change, if there are several
	Times  int64     `json:"times,omitzero"` // number of combined changes; 0: the entry is never combined
	By     Caller    `json:"by,omitzero"`
	Change string    `json:"change"`           // as on the command line: "table drop"
	Object string    `json:"object,omitempty"` // its name: "orders"
	Detail string    `json:"detail,omitempty"`
}

// repeats reports whether further changes of the same kind are combined into the audit entry.
func (e Entry) repeats() bool { return e.Times > 0 }

// ofTable reports whether the entry is about a table, view or schema. Only administrators can cause other entries.
func (e Entry) ofTable() bool {
	subject, _, _ := strings.Cut(e.Change, " ")
	return subject == "table" || subject == "view" || subject == "schema"
}

func (e Entry) key() string {
	return strings.Join([]string{e.Change, e.Object, e.Detail, e.By.Name, e.By.Via}, "\x00")
}

// Limits of the audit log.
const (
	maxEntries = 10_000 // for table changes, and separately for all other changes
	joinWithin = time.Hour
)

// Log holds the newest audit entries. It is immutable: With returns another log that shares its entries.
type Log struct {
	last    uint64 // number of the newest entry
	tables  entries
	cluster entries
}

// entries holds either the table changes or all other changes of the audit log, by entry number, with a size limit. repeated finds the
// entry into which a client's repeated writes are combined.
type entries struct {
	byNumber collections.Map[uint64, Entry]
	repeated collections.Map[string, uint64]
}

// NewLog returns an empty audit log.
func NewLog() Log { return Log{tables: newEntries(), cluster: newEntries()} }

func newEntries() entries {
	return entries{collections.NewMap[uint64, Entry](), collections.NewMap[string, uint64]()}
}

// With returns the audit log with e added: as a new, numbered entry, or combined with a recent entry for the same kind of write.
func (l Log) With(e Entry) Log {
	of := l.entriesOf(e)
	*of = entries{of.byNumber.Clone(), of.repeated.Clone()}
	if of.join(e) {
		return l
	}

	l.last++
	e.Number = l.last
	of.add(e)
	return l
}

func (l *Log) entriesOf(e Entry) *entries {
	if e.ofTable() {
		return &l.tables
	}
	return &l.cluster
}

// join counts a client's repeated write in the existing audit entry, unless that entry is an hour old. It reports whether it did.
func (of entries) join(e Entry) bool {
	if !e.repeats() {
		return false
	}

	number, _ := of.repeated.Get(e.key())
	first, ok := of.byNumber.Get(number)
	if !ok || e.Time.Sub(first.Time) >= joinWithin {
		return false
	}

	first.Last = e.Time
	first.Times += e.Times
	of.byNumber.Set(number, first)
	return true
}

func (of entries) add(e Entry) {
	of.byNumber.Set(e.Number, e)
	if e.repeats() {
		of.repeated.Set(e.key(), e.Number)
	}

	for of.byNumber.Len() > maxEntries {
		number := of.byNumber.Min()
		oldest, _ := of.byNumber.Delete(number)
		if newest, _ := of.repeated.Get(oldest.key()); newest == number {
			of.repeated.Delete(oldest.key())
		}
	}
}

// Restore appends an entry from a Raft snapshot to an audit log that is not shared yet. Entries must come oldest first.
func (l *Log) Restore(e Entry) error {
	if e.Number <= l.last || e.Change == "" || e.Times < 0 {
		return fmt.Errorf("audit entry %d after %d is invalid", e.Number, l.last)
	}
	l.last = e.Number
	l.entriesOf(e).add(e)
	return nil
}

// All returns the audit entries, oldest first.
func (l Log) All() []Entry {
	all := append(l.tables.byNumber.Values(), l.cluster.byNumber.Values()...)
	slices.SortFunc(all, func(a, b Entry) int {
		if a.Number < b.Number {
			return -1
		}
		return 1
	})
	return all
}
