// Package encrypted encrypts a vault, for untrusted buckets and disks.
//
//	key := encrypted.NewKey()                  // AGE-SECRET-KEY-1…
//	store, err := encrypted.New(vault.Dir("/mnt/shelf"), key)
//	v, err := vault.Open(store)
//
// Each object is a file in the age format, named with Suffix, so a volume can be read without Tarn:
//
//	age -d -i key.txt volumes/20261223T003000.000000000Z.tar.age | tar t
//
// Names, sizes and times are not encrypted.
package encrypted

import (
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"sync/atomic"

	"filippo.io/age"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/tiering/vault"
)

// Suffix is the file name suffix of encrypted objects.
const Suffix = ".age"

// NewKey returns a new key: one line that begins with AGE-SECRET-KEY-1. Without it, nobody can read the vault.
func NewKey() string {
	key, err := age.GenerateX25519Identity()
	if err != nil {
		panic(fmt.Sprintf("BUG: generating a key: %v", err)) // it reads only random bytes, which never fails
	}
	return key.String()
}

// encryptedStore encrypts the objects of another store.
type encryptedStore struct {
	vault.Store
	key     *age.X25519Identity
	checked atomic.Bool // the key has been verified against the vault
}

// New returns a store that encrypts objects and writes them to s. Unencrypted objects are invisible. Errors never
// contain key material.
func New(s vault.Store, key string) (vault.Store, error) {
	parsed, err := age.ParseX25519Identity(strings.TrimSpace(key))
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "the vault's encryption key is malformed").
			WithHint("give the line that begins with AGE-SECRET-KEY-1")
	}
	return &encryptedStore{Store: s, key: parsed}, nil
}

// MAC implements vault.Keyed with HMAC-SHA256. Encryption alone does not authenticate an object, because age encrypts
// to a public key.
func (s *encryptedStore) MAC(text []byte) []byte {
	mac := hmac.New(sha256.New, []byte("tarn vault mac\x00"+s.key.String()))
	mac.Write(text)
	return mac.Sum(nil)
}

// Base implements vault.Layer.
func (s *encryptedStore) Base() (vault.Store, string) { return s.Store, Suffix }

// Create implements vault.Store.
func (s *encryptedStore) Create(name string) (vault.Object, error) {
	o, err := s.Store.Create(name + Suffix)
	if err != nil {
		return nil, err
	}
	w, err := age.Encrypt(o, s.key.Recipient())
	if err != nil {
		return nil, errors.Join(err, o.Abort())
	}
	return &encryptingObject{WriteCloser: w, to: o}, nil
}

// encryptingObject is a vault object that is encrypted as it is written.
type encryptingObject struct {
	io.WriteCloser
	to vault.Object
}

// Commit implements vault.Object.
func (o *encryptingObject) Commit() error {
	if err := o.Close(); err != nil { // it writes the last block
		return errors.Join(err, o.Abort())
	}
	return o.to.Commit()
}

// Abort implements vault.Object.
func (o *encryptingObject) Abort() error { return o.to.Abort() }

// Open implements vault.Store.
func (s *encryptedStore) Open(name string) (vault.Source, error) {
	src, err := s.Store.Open(name + Suffix)
	if err != nil {
		return nil, err
	}
	plain, size, err := age.DecryptReaderAt(errorTaggingReader{src}, src.Size(), s.key)
	if err != nil {
		return nil, errors.Join(explain(name, err), src.Close())
	}
	return &decryptingSource{plain: plain, Closer: src, name: name, size: size}, nil
}

// decryptingSource is an open vault object that is decrypted as it is read.
type decryptingSource struct {
	plain io.ReaderAt
	io.Closer
	name string
	size int64 // plaintext size
}

// Size implements vault.Source.
func (s *decryptingSource) Size() int64 { return s.size }

// ReadAt implements vault.Source.
func (s *decryptingSource) ReadAt(p []byte, offset int64) (int, error) {
	if offset >= s.size {
		return 0, io.EOF
	}
	n, err := s.plain.ReadAt(p, offset)
	if err == nil || err == io.EOF {
		return n, err
	}
	return n, explain(s.name, err)
}

// errorTaggingReader tags errors of the underlying store, because all other errors mean corruption.
type errorTaggingReader struct{ io.ReaderAt }

type readError struct{ error }

func (e readError) Unwrap() error { return e.error }

// ReadAt implements io.ReaderAt.
func (r errorTaggingReader) ReadAt(p []byte, offset int64) (int, error) {
	n, err := r.ReaderAt.ReadAt(p, offset)
	if err != nil && err != io.EOF {
		err = readError{err}
	}
	return n, err
}

func explain(name string, err error) error {
	var failed readError
	if errors.As(err, &failed) {
		return failed.error
	}
	var other *age.NoIdentityMatchError
	if errors.As(err, &other) {
		return fault.Errorf(fault.InvalidArgument, "%w: %s was encrypted with a different key",
			vault.ErrWrongKey, name+Suffix).
			WithHint("use the key that the vault was created with, or use another folder for the new key")
	}
	return fault.Errorf(fault.Corrupt, "%s is damaged: %w", name+Suffix, err).WithHint("tarn backup verify VAULT")
}

// List implements vault.Store. The first call tries the key with an object, because a vault whose volumes cannot be
// read would look empty.
func (s *encryptedStore) List(folder string) (names []string, err error) {
	all, err := s.Store.List(folder)
	if err != nil {
		return nil, err
	}
	for _, name := range all {
		if plain, is := strings.CutSuffix(name, Suffix); is {
			names = append(names, plain)
		}
	}
	if len(names) > 0 && !s.checked.Load() {
		err = s.checkKey(path.Join(folder, names[len(names)-1]))
	}
	return names, err
}

// checkKey returns an error if an object was encrypted with a different key. It ignores corruption.
func (s *encryptedStore) checkKey(name string) error {
	src, err := s.Open(name)
	if fault.IsCode(err, fault.InvalidArgument) {
		return err
	}
	if err != nil {
		return nil
	}
	s.checked.Store(true)
	return src.Close()
}

// Remove implements vault.Store.
func (s *encryptedStore) Remove(name string) error { return s.Store.Remove(name + Suffix) }
