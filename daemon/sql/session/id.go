package session

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/write/transaction"
)

// CheckStatementID rejects an id that could be a transaction's, because its owner could then be prevented from
// committing.
func CheckStatementID(id string) error {
	if len(id) > base.MaxIDBytes || strings.Contains(id, transaction.OwnerMark) {
		return fault.Errorf(fault.InvalidArgument, "statement id %.80q: want at most %d bytes, without %q",
			id, base.MaxIDBytes, transaction.OwnerMark)
	}
	return nil
}

// scopeMark separates a client's id from the hash of its user.
const scopeMark = " @@"

// Scoped returns the form in which the catalog records a client's statement id, producer id or idempotency key. Each
// user has ids of its own, so that it can neither suppress nor look up the writes of other users. Credentials with
// built-in roles share their ids, so that a rotated token still recognizes its retries.
func Scoped(ctx context.Context, id string) string {
	switch p, _ := auth.PrincipalOf(ctx); {
	case id != "" && p.Issued().IsUser():
		return ScopedTo(p.User(), id)
	case strings.Contains(id, scopeMark): // it must not pass for the id of a user
		return id + scopeMark
	}
	return id
}

// ScopedTo returns the form of an id that belongs to one owner.
func ScopedTo(owner, id string) string {
	return fmt.Sprintf("%s%s%.8x", id, scopeMark, sha256.Sum256([]byte(owner)))
}

// Unscoped is the inverse of Scoped.
func Unscoped(id string) string {
	if i := strings.LastIndex(id, scopeMark); i >= 0 {
		return id[:i]
	}
	return id
}

// ScopedStatementID returns the session's statement id, scoped to the caller of ctx, or "".
func (s Session) ScopedStatementID(ctx context.Context) (string, error) {
	return Scoped(ctx, s.StatementID), CheckStatementID(s.StatementID)
}

// WithoutStatementID returns the session for a statement with several changes. With its id, the second would count as a
// retry of the first.
func (s Session) WithoutStatementID() Session {
	s.StatementID = ""
	return s
}
