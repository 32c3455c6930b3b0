package crypt

import (
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"sync"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/lru"
)

// KeyID identifies a lake key. It is a hash of the key, so the keys of several lakes can share a ring, and none can
// replace another.
type KeyID uint64

func idOf(key []byte) KeyID {
	return KeyID(binary.BigEndian.Uint64(must(hkdf.Expand(sha256.New, key, "tarn key id", 8))))
}

// String returns 16 hexadecimal digits.
func (id KeyID) String() string { return fmt.Sprintf("%016x", uint64(id)) }

// MarshalText implements encoding.TextMarshaler.
func (id KeyID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *KeyID) UnmarshalText(text []byte) error {
	n, err := strconv.ParseUint(string(text), 16, 64)
	*id = KeyID(n)
	return err
}

// Secrets are decrypted lake keys.
type Secrets map[KeyID][]byte

// ErrNoKey is wrapped by the error for a file whose lake key is unknown. The key id in its header may also be damaged.
var ErrNoKey = errors.New("encryption key not found")

// Keyring holds decrypted lake keys in memory. Keys are never removed. It is safe for concurrent use.
type Keyring struct {
	fetch   func(KeyID) error
	ciphers *lru.Cache[fileHeader, cipher.AEAD] // by authenticated header

	mu     sync.RWMutex
	keys   Secrets
	active KeyID
}

// Ciphers are cached because a manifest is opened for each page, and key derivation costs more than decrypting the
// page.
const (
	cachedCiphers = 1024
	cipherBytes   = 1 << 10
)

// NewKeyring returns an empty keyring. Unless fetch is nil, it is called for an unknown key, and may add the key.
func NewKeyring(fetch func(KeyID) error) *Keyring {
	return &Keyring{
		fetch:   fetch,
		ciphers: lru.New[fileHeader, cipher.AEAD](cachedCiphers * cipherBytes),
		keys:    Secrets{},
	}
}

// Add adds lake keys.
func (k *Keyring) Add(keys Secrets) {
	k.mu.Lock()
	defer k.mu.Unlock()
	maps.Copy(k.keys, keys)
}

// Secrets returns a new map with all lake keys.
func (k *Keyring) Secrets() Secrets {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return maps.Clone(k.keys)
}

// Len returns the number of lake keys.
func (k *Keyring) Len() int {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return len(k.keys)
}

// Has reports whether the keyring has a lake key.
func (k *Keyring) Has(id KeyID) bool { return k != nil && k.lookup(id) != nil }

// Activate selects the lake key for new files. The keyring must have the key.
func (k *Keyring) Activate(id KeyID) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.active = id
}

// WithActive returns a keyring that encrypts with one of the keys, whichever key becomes active later. It returns nil
// if k is nil.
func (k *Keyring) WithActive(id KeyID) (*Keyring, error) {
	if k == nil {
		return nil, nil
	}
	key, err := k.key(id)
	only := NewKeyring(nil)
	only.Add(Secrets{id: key})
	only.Activate(id)
	return only, err
}

func (k *Keyring) activeKey() (KeyID, []byte) {
	k.mu.RLock()
	defer k.mu.RUnlock()
	if k.keys[k.active] == nil {
		panic("BUG: crypt: the keyring has no active key")
	}
	return k.active, k.keys[k.active]
}

func (k *Keyring) lookup(id KeyID) []byte {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.keys[id]
}

func (k *Keyring) key(id KeyID) ([]byte, error) {
	if k.fetch != nil && !k.Has(id) {
		if err := k.fetch(id); err != nil {
			return nil, fault.Errorf(fault.Unavailable, "%w: lake key %s cannot be decrypted on this node: %v",
				ErrNoKey, id, err).
				WithHint("tarn key status")
		}
	}
	if key := k.lookup(id); key != nil {
		return key, nil
	}
	return nil, fmt.Errorf("%w: the key ring has no lake key %s, or the file's header is damaged", ErrNoKey, id)
}
