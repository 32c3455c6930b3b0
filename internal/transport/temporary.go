package transport

import (
	"crypto/sha256"
	"encoding/hex"
	"github.com/tarnlake/tarn/internal/naming"
	"strings"
)

// SessionHeader has the caller's SessionKey, which gives access to its temporary tables.
const SessionHeader = "tarn-session"

// SessionKey is two secrets, separated by a colon. The first stays the same for a user of a server, and allows listing
// and dropping the schemas that crashed sessions have left. The second is random, and allows using the tables of one
// session. A temporary schema is named after their hashes, so nodes need no record of sessions.
type SessionKey string

// Schema returns the name of the session's temporary schema.
func (k SessionKey) Schema() string { return k.prefix() + shortHash(string(k)) }

// Owns reports whether a temporary schema belongs to any session with the same first secret.
func (k SessionKey) Owns(schema string) bool { return strings.HasPrefix(schema, k.prefix()) }

func (k SessionKey) prefix() string {
	owner, _, _ := strings.Cut(string(k), ":")
	return naming.TemporaryPrefix + shortHash(owner) + "_"
}

func shortHash(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:10])
}
