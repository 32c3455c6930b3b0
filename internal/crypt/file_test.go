package crypt

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
)

func testKeyring() *Keyring {
	k := NewKeyring(nil)
	k.Add(Secrets{7: bytes.Repeat([]byte{1}, keySize)})
	k.Activate(7)
	return k
}

// TestRanges writes files in random pieces, and compares random ranges with the content.
func TestRanges(t *testing.T) {
	k := testKeyring()
	rng := rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{
		0, 1, frameSize - 1, frameSize, frameSize + 1, 3 * frameSize, writeSize + 5, minInPlace - 1, minInPlace,
		9*minInPlace + 100,
	} {
		content := randomBytes(size)
		var stored bytes.Buffer
		w := k.NewWriter(&stored, Label{Table: 3, Number: 9})
		for rest := content; len(rest) > 0; {
			rest = rest[must(w.Write(rest[:rng.IntN(min(len(rest), 3*frameSize)+1)])):]
		}
		if err := errors.Join(w.Close(), w.Close()); err != nil {
			t.Fatal(err)
		}
		if got, err := k.Decrypt(stored.Bytes(), 9); err != nil || !bytes.Equal(got, content) {
			t.Fatalf("%d bytes: Decrypt gives %d bytes, %v", size, len(got), err)
		}

		r := must(k.NewReader(bytes.NewReader(stored.Bytes()), int64(stored.Len()), 9))
		for range 100 {
			from := rng.IntN(size + 1)
			buffer := make([]byte, rng.IntN(size+10)+1)
			p := buffer[:len(buffer)-1]
			n, err := r.ReadAt(p, int64(from))
			want := content[from:min(size, from+len(p))]
			if !bytes.Equal(p[:n], want) || (n < len(p) && err != io.EOF) || buffer[len(p)] != 0 {
				t.Fatalf("%d bytes at %d of %d: got %d bytes, %v", len(p), from, size, n, err)
			}
		}
	}
}

func TestEachFileHasItsOwnKey(t *testing.T) {
	k := testKeyring()
	content := make([]byte, 2*frameSize)
	a := k.Encrypt(content, 1)[headerSize:]
	b := k.Encrypt(content, 1)[headerSize:]
	if bytes.Equal(a[:32], b[:32]) || bytes.Equal(a[:32], a[storedSize:][:32]) {
		t.Error("equal content has equal ciphertext")
	}
}

func TestTamperingIsDetected(t *testing.T) {
	k := testKeyring()
	content := randomBytes(3 * frameSize)
	stored := k.Encrypt(content, 1)
	frame := func(file []byte, n int) []byte { return file[headerSize+n*storedSize:][:storedSize] }
	head := stored[:headerSize]
	cases := map[string][]byte{
		"swapped frames": slices.Concat(head, frame(stored, 1), frame(stored, 0), frame(stored, 2)),
		"a frame of another file": slices.Concat(
			head, frame(k.Encrypt(content, 1), 0), frame(stored, 1), frame(stored, 2),
		),
		"a repeated frame": slices.Concat(stored, frame(stored, 2)),
		"another file":     k.Encrypt(content, 2),
		"plain text":       content,
	}
	for name, file := range cases {
		if _, err := k.Decrypt(file, 1); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
	for i := range stored {
		if _, err := k.Decrypt(stored[:i], 1); !errors.Is(err, ErrDamaged) {
			t.Fatalf("truncated at %d: %v", i, err)
		}
		stored[i] ^= 1
		if _, err := k.Decrypt(stored, 1); !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrNoKey) {
			t.Fatalf("byte %d changed: %v", i, err)
		}
		stored[i] ^= 1
	}
}

func FuzzDecrypt(f *testing.F) {
	k := testKeyring()
	f.Add(k.Encrypt([]byte("content"), 0))
	f.Fuzz(func(t *testing.T, stored []byte) {
		if content, err := k.Decrypt(stored, 0); err == nil && string(content) != "content" {
			t.Errorf("forged content %q", content)
		}
		_, _ = DecodeRing(stored)
	})
}
