// Package auditchain defines the hash chain of the audit log. A node extends the chain, and a client verifies it.
package auditchain

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"iter"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// Verified describes an intact hash chain.
type Verified struct {
	Entries int64          `json:"entries"`
	Head    wire.AuditLink `json:"head"`

	Restored []string `json:"restored,omitempty"` // other audit logs, which were not verified
}

// Verify checks that no entry was edited, removed or inserted, and returns fault.Corrupt for the first such entry.
// anchor is the head of an earlier verification, or zero. Only an anchor reveals a chain that was rewritten together
// with the catalog.
func Verify(pages iter.Seq2[wire.AuditPage, error], anchor wire.AuditLink) (v Verified, _ error) {
	var head wire.AuditLink
	isAnchored := anchor == wire.AuditLink{}
	for page, err := range pages {
		if err != nil {
			return v, err
		}
		for _, e := range page.Entries {
			if v.Entries == 0 { // retention removes entries after it has advanced Expired
				v.Head = wire.AuditLink{Number: min(e.Number-1, page.Expired), Hash: e.Previous}
				isAnchored = isAnchored || v.Head == anchor
			}
			if err := checkNext(v.Head, e); err != nil {
				return v, err
			}
			v = Verified{Entries: v.Entries + 1, Head: Link(e)}
			isAnchored = isAnchored || v.Head == anchor
		}
		head = page.Head
		v.Restored = page.Restored
	}

	switch {
	case v.Head.Number < head.Number:
		return v, missingEntriesError(v.Head.Number+1, head.Number)
	case v.Head != head:
		return v, brokenChainError("its last entry %d differs from the last entry %d in the catalog",
			v.Head.Number, head.Number)
	case !isAnchored && anchor.Number < v.Head.Number-v.Entries:
		return v, fault.Errorf(fault.VersionNotFound, "entry %d of the anchor has expired", anchor.Number).
			WithHint("use a newer anchor")
	case !isAnchored:
		return v, brokenChainError("it has no entry %d with the hash of the anchor", anchor.Number)
	}
	return v, nil
}

func checkNext(last wire.AuditLink, e wire.AuditEntry) error {
	switch {
	case e.Hash != Hash(e):
		return brokenChainError("entry %d was edited", e.Number)
	case e.Number <= last.Number:
		return brokenChainError("entry %d was inserted after entry %d", e.Number, last.Number)
	case e.Number > last.Number+1:
		return missingEntriesError(last.Number+1, e.Number-1)
	case e.Previous != last.Hash:
		return brokenChainError("entry %d or entry %d was replaced", last.Number, e.Number)
	}
	return nil
}

func missingEntriesError(first, last int64) error {
	if first == last {
		return brokenChainError("entry %d is missing", first)
	}
	return brokenChainError("entries %d to %d are missing", first, last)
}

func brokenChainError(format string, args ...any) error {
	return fault.Errorf(fault.Corrupt, "the audit log is not intact: "+format, args...).
		WithHint("compare it with an earlier output of tarn audit export")
}

// Hash returns the hash of an entry. docs/reference/audit.md specifies it.
func Hash(e wire.AuditEntry) string {
	h := sha256.New()
	fmt.Fprintf(h, "%d,%d,%d,%d,%d,%d,%d,",
		e.Number, e.Time.UnixMicro(), e.Last.UnixMicro(), e.Times, e.Version, e.Added, e.Deleted)
	texts := []string{e.User, e.Credential, e.Via, e.Change, e.Object, e.Columns, e.Detail, e.Query, e.Previous}
	for _, text := range texts {
		fmt.Fprintf(h, "%d:%s,", len(text), text)
	}
	return hex.EncodeToString(h.Sum(nil))
}

// Link returns the position of an entry in the chain.
func Link(e wire.AuditEntry) wire.AuditLink { return wire.AuditLink{Number: e.Number, Hash: e.Hash} }
