package catalog

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/internal/naming"
)

func init() { register(&RecordAudit{}, &SealAudit{}, &ExpireAudit{}) }

// AuditLog returns the ends of the audit log's hash chain, and the entries that are not yet in system.audit.
func (s *State) AuditLog() audit.Log { return s.audit }

// RestoredAuditLogs returns the names of the tables with the audit logs of other clusters.
func RestoredAuditLogs(s *State) (names []string) {
	for name := range s.Namespace.TablesFrom(naming.RestoredAuditTable("")) {
		if !naming.IsRestoredAudit(name) {
			break
		}
		names = append(names, name)
	}
	return names
}

// recordAudit adds an applied change to the audit log, once for each client that requested it. Duplicates and retries
// are not recorded.
func (s *State) recordAudit(c nestedChange, before *State, r Result) {
	if r.Duplicate || r.Index != s.index {
		return
	}
	e := c.audit(before, r)
	if e.Change == "" || isInternal(e) {
		return
	}

	callers := s.by
	if len(callers) == 0 {
		callers = []audit.Caller{{}}
	}

	e.Time = s.time
	if r.Table != nil {
		e.Version = int64(r.Table.Version)
	}
	for _, caller := range callers {
		s.audit = s.audit.With(caller.Attribute(e))
	}
}

// isInternal reports whether an entry is about a temporary object, or about the stored form of a system table. A clone
// is not, because its source may be permanent.
func isInternal(e audit.Entry) bool {
	if !naming.IsTemporary(e.Object) && !naming.IsSystemTable(e.Object) {
		return false
	}
	if e.Change == "table rights" || e.Change == "table clone" {
		return false
	}
	subject, _, _ := strings.Cut(e.Change, " ")
	return slices.Contains([]string{"table", "view", "schema", "position"}, subject)
}

// RecordAudit adds events to the audit log that are not changes of the catalog, such as reads and refusals.
type RecordAudit struct {
	Entries []audit.Entry `json:"entries"`

	// Whole makes the command fail with ErrAuditFull instead of omitting the particulars of an event.
	Whole bool `json:"whole,omitempty"`
}

// ErrAuditFull rejects an event of a user who has too many entries that are not yet in system.audit.
var ErrAuditFull = fault.Errorf(fault.LimitExceeded,
	"too many audit entries of this user wait to be written to system.audit")

func (*RecordAudit) kind() changeKind {
	return changeKind{"record_audit", routine | onFollower | onFullDisk}
}

func (*RecordAudit) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *RecordAudit) apply(s *State) (Result, error) {
	for _, e := range c.Entries {
		if e.Change == "" || e.Times < 0 {
			return Result{}, fault.Errorf(fault.InvalidArgument, "an audit entry has no action, or a negative count")
		}
		if e.Time.IsZero() || e.Time.After(s.time) || e.Last.After(s.time) { // a wrong clock must not delay its expiry
			e.Time = s.time
			e.Last = s.time
		}
		if c.Whole && !s.audit.Fits(e) {
			return Result{}, ErrAuditFull
		}
		s.audit = s.audit.With(e)
	}
	return Result{}, nil
}

// SealAudit seals the open audit entries that began until a time.
type SealAudit struct {
	Until time.Time `json:"until"`
}

func (*SealAudit) kind() changeKind {
	return changeKind{"seal_audit", routine | onFollower | onFullDisk}
}

func (*SealAudit) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *SealAudit) apply(s *State) (Result, error) {
	s.audit = s.audit.Seal(c.Until)
	return Result{}, nil
}

// storeAudit removes the sealed entries that a commit adds to system.audit, so that each entry is always in exactly one
// place. The key of such a commit is the hash of its first entry.
func (s *State) storeAudit(key string, rows int64) error {
	rest, ok := s.audit.Store(key, rows)
	if !ok {
		return fault.Errorf(
			fault.Conflict,
			"the rows for %s are not the oldest sealed audit entries",
			naming.AuditTable,
		)
	}
	s.audit = rest
	return nil
}

// ExpireAudit allows the removal of the oldest stored audit entries. It is itself recorded.
type ExpireAudit struct {
	Through int64 `json:"through"` // number of the last entry to remove
}

func (*ExpireAudit) kind() changeKind {
	return changeKind{"expire_audit", routine | onFollower | onFullDisk}
}

func (c *ExpireAudit) audit(before *State, _ Result) audit.Entry {
	return audit.Entry{
		Change: "audit expire",
		Detail: fmt.Sprintf("entries %d to %d", before.audit.Expired+1, c.Through),
	}
}

func (c *ExpireAudit) apply(s *State) (Result, error) {
	if c.Through <= s.audit.Expired || c.Through > s.audit.Stored() {
		return Result{}, fault.Errorf(fault.Conflict, "audit entry %d has expired already, or is not stored yet",
			c.Through)
	}
	s.audit.Expired = c.Through
	return Result{}, nil
}
