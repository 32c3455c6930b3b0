package crypt

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base32"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
)

// MasterKey is a master key from a key file.
type MasterKey [keySize]byte

const keyPrefix = "TARN-MASTER-KEY-"

var keyEncoding = base32.StdEncoding.WithPadding(base32.NoPadding)

// NewMasterKey returns a random master key.
func NewMasterKey() MasterKey { return MasterKey(randomBytes(keySize)) }

// Line returns the key's line in a key file.
func (k MasterKey) Line() string { return keyPrefix + keyEncoding.EncodeToString(k[:]) + "\n" }

// Proof returns a value that shows possession of the key, without revealing the key.
func (k MasterKey) Proof() []byte { return k.derive("proof") }

// Fingerprint returns the public name of the master key with a Proof.
func Fingerprint(proof []byte) string {
	sum := sha256.Sum256(proof)
	return hex.EncodeToString(sum[:8])
}

func (k MasterKey) derive(purpose string) []byte {
	return must(hkdf.Expand(sha256.New, k[:], "tarn master key "+purpose, keySize))
}

func (k MasterKey) cipher() cipher.AEAD {
	return must(cipher.NewGCMWithRandomNonce(must(aes.NewCipher(k.derive("wrap")))))
}

// Wrap implements Master.
func (k MasterKey) Wrap(_ context.Context, secret []byte) (Wrapped, error) {
	return Wrapped{
		Master:     Fingerprint(k.Proof()),
		Ciphertext: base64.StdEncoding.EncodeToString(k.cipher().Seal(nil, nil, secret, nil)),
	}, nil
}

// Unwrap implements Master.
func (k MasterKey) Unwrap(_ context.Context, w Wrapped) ([]byte, error) {
	if Fingerprint(k.Proof()) != w.Master {
		return nil, otherKeyError("the given source", w)
	}
	secret, err := base64.StdEncoding.DecodeString(w.Ciphertext)
	if err == nil {
		secret, err = k.cipher().Open(nil, nil, secret, nil)
	}
	if err != nil {
		return nil, fault.Errorf(fault.Corrupt, "the key ring fails authentication with its master key %s", w.Master)
	}
	return secret, nil
}

// ParseMasterKeys returns the keys in the text of a key file: at least one. Empty lines and lines that begin with # are
// skipped. Errors do not quote the text.
func ParseMasterKeys(text string) (keys []MasterKey, _ error) {
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		encoded, hasPrefix := strings.CutPrefix(line, keyPrefix)
		key, err := keyEncoding.DecodeString(encoded)
		if !hasPrefix || err != nil || len(key) != keySize {
			return nil, fmt.Errorf("invalid master key on line %d: expected %s and 52 letters and digits",
				i+1, keyPrefix)
		}
		keys = append(keys, MasterKey(key))
	}
	if keys == nil {
		return nil, fmt.Errorf("no line begins with %s", keyPrefix)
	}
	return keys, nil
}

// KeyFile is the path of a file with master keys, one on each line. The first key encrypts, and all keys decrypt.
type KeyFile string

const maxKeyFileBytes = 1 << 20

// Keys reads the file. It rejects a file that all local users can read.
func (f KeyFile) Keys() ([]MasterKey, error) {
	fail := func(err error, hint string) ([]MasterKey, error) {
		return nil, fault.Errorf(fault.InvalidArgument, "master key file %s: %w", f, err).WithHint("%s", hint)
	}
	const createHint = "specify the key file of the lake; for a new lake: tarn key generate FILE"
	info, err := os.Stat(string(f))
	switch {
	case err != nil:
		return fail(errors.Unwrap(err), createHint)
	case !info.Mode().IsRegular():
		return fail(errors.New("not a regular file"), createHint)
	case info.Size() > maxKeyFileBytes:
		return fail(errors.New("the file is too large"), createHint)
	case info.Mode().Perm()&0o007 != 0:
		return fail(fmt.Errorf("the file has world access (mode %04o)", info.Mode().Perm()), "chmod o= "+string(f))
	}

	text, err := os.ReadFile(string(f))
	if err != nil {
		return fail(errors.Unwrap(err), "make the file readable for the user of the node")
	}
	keys, err := ParseMasterKeys(string(text))
	if err != nil {
		return fail(err, createHint)
	}
	return keys, nil
}

// Wrap implements Master.
func (f KeyFile) Wrap(ctx context.Context, secret []byte) (Wrapped, error) {
	keys, err := f.Keys()
	if err != nil {
		return Wrapped{}, err
	}
	return keys[0].Wrap(ctx, secret)
}

// Unwrap implements Master.
func (f KeyFile) Unwrap(ctx context.Context, w Wrapped) ([]byte, error) {
	keys, err := f.Keys()
	if err != nil {
		return nil, err
	}
	for _, k := range keys {
		if Fingerprint(k.Proof()) == w.Master {
			return k.Unwrap(ctx, w)
		}
	}
	return nil, otherKeyError("key file "+string(f), w)
}
