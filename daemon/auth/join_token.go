package auth

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/pki"
)

// JoinPrefix starts every join token.
const JoinPrefix = "tarn_join_"

const (
	uuidSize       = 16
	expirySize     = 8
	joinFieldsSize = uuidSize + sha256.Size + idSize + secretSize + expirySize
)

var joinKind = tokenKind{name: "a join token", prefix: JoinPrefix, size: 1 + joinFieldsSize + checksumSize}

// JoinToken lets a machine join a cluster. It has the cluster's id, the fingerprint of its certificate authority, and a
// secret. Keep it as safe as its text.
type JoinToken struct {
	Cluster string
	CA      [sha256.Size]byte // SHA-256 of the authority's SPKI
	ID      string            // not secret
	Expires time.Time
	text    string
}

// ParseJoinToken parses a join token's text. It does not check whether the token has expired.
func ParseJoinToken(text string) (JoinToken, error) {
	fields, err := joinKind.read(text)
	if err != nil {
		return JoinToken{}, err
	}
	t := JoinToken{text: text}
	t.Cluster = uuid.UUID(take(&fields, uuidSize)).String()
	t.CA = [sha256.Size]byte(take(&fields, sha256.Size))
	t.ID = letters.EncodeToString(take(&fields, idSize))
	take(&fields, secretSize)
	t.Expires = time.Unix(int64(binary.BigEndian.Uint64(fields)), 0).UTC()
	return t, nil
}

// take removes and returns the first n bytes of b.
func take(b *[]byte, n int) []byte {
	head := (*b)[:n]
	*b = (*b)[n:]
	return head
}

// JoinSecret is the stored record of a join token. It has the token's hash, never its text.
type JoinSecret struct {
	ID      string    `json:"id"`
	Hash    []byte    `json:"hash"` // SHA-256 of the text
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires"`
	Uses    int       `json:"uses"` // number of nodes that may join with it
	Used    []Use     `json:"used,omitempty"`
}

// Use records that a node has joined with a join token. Repeated requests from the same node with the same key count as
// one use.
type Use struct {
	Node string    `json:"node"`
	Key  []byte    `json:"key"` // SHA-256 of the SPKI of its first key
	At   time.Time `json:"at"`
}

func (u Use) same(v Use) bool { return u.Node == v.Node && bytes.Equal(u.Key, v.Key) }

// Limits of join tokens.
const (
	DefaultJoinLife = 24 * time.Hour
	MaxJoinLife     = 30 * 24 * time.Hour
	MaxJoinUses     = 1000
)

// NewJoinToken creates a join token for the given number of nodes. It returns the text, to be shown once and stored
// nowhere, and the record for State.WithJoin. Zeros mean one node and DefaultJoinLife.
func (s State) NewJoinToken(
	now time.Time, random io.Reader, uses int, life time.Duration,
) (text string, j JoinSecret, err error) {
	uses = cmp.Or(uses, 1)
	life = cmp.Or(life, DefaultJoinLife)
	if life < time.Second || life > MaxJoinLife {
		return "", j, fault.Errorf(fault.InvalidArgument, "invalid join token lifetime %v", life).
			WithHint("up to %v", MaxJoinLife)
	}

	authority, err := s.authorityFor(Node)
	if err != nil {
		return "", j, err
	}

	signer, _, err := authority.parse()
	if err != nil {
		return "", j, err
	}

	secret, err := randomBytes(random, idSize+secretSize)
	if err != nil {
		return "", j, err
	}

	cluster := uuid.MustParse(s.Cluster)
	ca := pki.Fingerprint(signer)
	expires := now.Add(life).UTC().Truncate(time.Second)
	fields := slices.Concat(cluster[:], ca[:], secret)
	text = joinKind.write(binary.BigEndian.AppendUint64(fields, uint64(expires.Unix())))
	j = JoinSecret{
		ID:      letters.EncodeToString(secret[:idSize]),
		Hash:    hashText(text),
		Created: now.UTC(),
		Expires: expires,
		Uses:    uses,
	}
	return text, j, j.check()
}

func (j JoinSecret) check() error {
	if j.Uses < 1 || j.Uses > MaxJoinUses {
		return fault.Errorf(fault.InvalidArgument, "invalid number of nodes for a join token: %d", j.Uses).
			WithHint("1 to %d", MaxJoinUses)
	}
	return nil
}

// WithJoin returns s with a new join token.
func (s State) WithJoin(now time.Time, j JoinSecret) (State, error) {
	if err := j.check(); err != nil {
		return s, err
	}
	s = s.Pruned(now)
	if _, taken := s.Joins[j.ID]; taken {
		return s, fault.Errorf(fault.Conflict, "join token %s already exists", j.ID)
	}
	if len(s.Joins) >= MaxJoins {
		return s, fault.Errorf(fault.LimitExceeded, "the cluster has %d join tokens, which is the limit", len(s.Joins)).
			WithHint("use one token for several nodes")
	}
	s.Joins = with(s.Joins, j.ID, j)
	return s, nil
}

// JoinSecrets returns the records of the join tokens, ordered by age.
func (s State) JoinSecrets() []JoinSecret {
	return sorted(s.Joins, func(a, b JoinSecret) int {
		return cmp.Or(a.Created.Compare(b.Created), cmp.Compare(a.ID, b.ID))
	})
}

// WithoutJoin returns s without a join token. Nodes that have joined with it stay.
func (s State) WithoutJoin(id string) (State, error) {
	if _, ok := s.Joins[id]; !ok {
		return s, fault.Errorf(fault.InvalidArgument, "join token %s does not exist", credential.Quote(id))
	}
	s.Joins = without(s.Joins, func(j JoinSecret) bool { return j.ID == id })
	return s, nil
}

// WithUse returns s with the record that a node has joined with the join token id. It fails if the token was revoked,
// has expired or is used up, or if the node has joined with another key. A repeated use counts once.
func (s State) WithUse(now time.Time, id string, u Use) (State, error) {
	j, ok := s.Joins[id]
	if !ok {
		return s, unknownJoin(id)
	}
	if slices.ContainsFunc(j.Used, u.same) {
		return s, nil
	}
	if expired(j.Expires, now) {
		return s, fault.Errorf(fault.Unauthenticated, "join token %s expired at %s", id, pki.Stamp(j.Expires)).
			WithHint("create a new token with tarn cluster token create")
	}
	if err := s.checkNewNode(u); err != nil {
		return s, err
	}
	if len(j.Used) >= j.Uses {
		return s, fault.Errorf(fault.Unauthenticated, "join token %s is used up: %d of %d nodes have joined with it",
			id, len(j.Used), j.Uses).
			WithHint("create a new token with tarn cluster token create")
	}

	j.Used = append(slices.Clone(j.Used), u)
	s.Joins = with(s.Joins, id, j)
	return s, nil
}

func unknownJoin(id string) error {
	return fault.Errorf(fault.Unauthenticated, "join token %s was revoked, or expired long ago", credential.Quote(id)).
		WithHint("create a new token with tarn cluster token create")
}

// checkNewNode rejects a node that has already joined, with any token.
func (s State) checkNewNode(u Use) error {
	for _, j := range s.Joins {
		if slices.ContainsFunc(j.Used, func(v Use) bool { return v.Node == u.Node }) {
			return fault.Errorf(fault.Conflict, "node %s has joined before, with another key", u.Node).
				WithHint("start it with its old directory, or join with an empty directory as a new node")
		}
	}
	return nil
}
