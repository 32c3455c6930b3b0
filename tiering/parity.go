package tiering

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"

	"github.com/tarnlake/tarn/internal/compat"
	"github.com/zeebo/xxh3"
)

// The format of a parity shard is described in docs/internals/segment-format.md:
//
//	head │ coded bytes │ trailer │ tail
//
// Everything other than the coded bytes follows from the Stripe and the slot, so a
// rebuilt parity shard is identical to the lost one and has the same hash.

const (
	parityMagic = "TPAR"
	parityMinor = 0

	headSize = 4096 // aligns blocks with disk sectors and the page cache
	tailSize = 64
)

var le = binary.LittleEndian

// head returns a parity shard's header.
func (s *Stripe) head(slot int) []byte {
	b := make([]byte, 0, headSize)
	b = append(b, parityMagic...)
	b = le.AppendUint16(b, uint16(compat.ParityShard.Version))
	b = le.AppendUint16(b, parityMinor)
	b = le.AppendUint32(b, blockSize)
	b = le.AppendUint16(b, uint16(s.Scheme.Data))
	b = le.AppendUint16(b, uint16(s.Scheme.Parity))
	b = le.AppendUint16(b, uint16(slot))
	b = b[:56]
	b = le.AppendUint64(b, xxh3.Hash(b))
	return b[:headSize]
}

// foot returns the end of a parity shard's file, after the parity data: padding, the trailer that describes the stripe,
// and the footer.
func (s *Stripe) foot(slot int) []byte {
	end := headSize + s.codedSize()
	at := (end + 7) &^ 7
	b := make([]byte, at-end, at-end+s.trailerSize()+tailSize)
	b = s.appendTrailer(b)
	body := b[at-end:]

	tail := make([]byte, 0, tailSize)
	tail = le.AppendUint64(tail, uint64(at))
	tail = le.AppendUint64(tail, uint64(len(body)))
	tail = le.AppendUint64(tail, xxh3.Hash(body))
	tail = le.AppendUint64(tail, uint64(at+int64(len(body))+tailSize))
	tail = le.AppendUint64(tail, 0) // required features
	tail = le.AppendUint16(tail, uint16(slot))
	tail = append(tail[:48], parityMagic...)
	tail = le.AppendUint16(tail, uint16(compat.ParityShard.Version))
	tail = le.AppendUint16(tail, parityMinor)
	tail = le.AppendUint64(tail, xxh3.Hash(tail))
	return append(b, tail...)
}

// tailAt returns the file offset of the fixed-size footer in the stripe's parity shards.
func (s *Stripe) tailAt() int64 { return (headSize+s.codedSize()+7)&^7 + s.trailerSize() }

// trailerSize returns the byte size of a parity shard's trailer, which lists the stripe's shards and block checksums.
func (s *Stripe) trailerSize() int64 {
	n := int64(4 + len(s.ID) + 8)
	for _, m := range s.Data {
		n += 8 + 16 + 4 + int64(len(m.Name))
	}
	return (n+7)&^7 + 8*s.countSums()
}

// countSums returns the number of block checksums across all shards.
func (s *Stripe) countSums() int64 {
	n := int64(s.Scheme.Parity) * blocksOf(s.codedSize())
	for _, m := range s.Data {
		n += blocksOf(m.Size)
	}
	return n
}

func (s *Stripe) appendTrailer(b []byte) []byte {
	start := len(b)
	b = appendText(b, s.ID)
	b = le.AppendUint16(b, uint16(s.Scheme.Data))
	b = le.AppendUint16(b, uint16(s.Scheme.Parity))
	b = le.AppendUint32(b, blockSize)
	for _, m := range s.Data {
		b = le.AppendUint64(b, uint64(m.Size))
		b, _ = hex.AppendDecode(b, []byte(m.Hash)) // checked when the stripe was made
		b = appendText(b, m.Name)
	}

	for (len(b)-start)%8 != 0 {
		b = append(b, 0)
	}

	for _, sums := range s.sums {
		for _, sum := range sums {
			b = le.AppendUint64(b, sum)
		}
	}

	return b
}

func appendText(b []byte, text string) []byte {
	return append(le.AppendUint32(b, uint32(len(text))), text...)
}

// Source is a shard to read from, such as a *File or a shard on another node. It must be
// safe for concurrent use.
type Source interface {
	io.ReaderAt
	Size() int64
}

// ReadStripe reads and verifies the trailer of a parity shard. It returns the stripe description and the shard's
// position in the stripe. It allocates no more than 64 MiB, and no more than the size of the file.
func ReadStripe(parity Source) (*Stripe, int, error) {
	t, err := readTail(parity)
	if err != nil {
		return nil, 0, err
	}

	body := make([]byte, t.length)
	if err := readFull(parity, body, t.at); err != nil {
		return nil, 0, fmt.Errorf("trailer: %w", err)
	}
	if xxh3.Hash(body) != t.sum {
		return nil, 0, fmt.Errorf("%w: trailer: wrong checksum", ErrCorrupt)
	}

	s, err := decodeTrailer(body)
	if err != nil {
		return nil, 0, fmt.Errorf("%w: trailer: %w", ErrCorrupt, err)
	}
	isParitySlot := s.Scheme.Data <= t.slot && t.slot < s.Scheme.Width()
	if s.tailAt()+tailSize != parity.Size() || !isParitySlot {
		return nil, 0, fmt.Errorf("%w: the shard in slot %d, with %d bytes, does not match the stripe in its trailer",
			ErrCorrupt, t.slot, parity.Size())
	}

	return s, t.slot, nil
}

// FindStripe reads a stripe's description from the trailer of its first intact parity shard. sources is indexed by
// shard position, with nil for missing shards. If no trailer is intact, the error is a *StripeError. Replicated stripes
// have no trailer; use NewStripe.
func FindStripe(id string, scheme Scheme, sources []Source) (*Stripe, error) {
	e := &StripeError{Stripe: id, Scheme: scheme, Err: errors.New("no parity shard has an intact trailer")}
	for slot := scheme.Data; slot < scheme.Width(); slot++ {
		s, err := readStripeInSlot(id, scheme, sources, slot)
		if err == nil {
			return s, nil
		}
		e.Damage = append(e.Damage, Damage{slot, parityName(id, slot-scheme.Data), err})
	}
	return nil, e
}

// readStripeInSlot reads the trailer of one parity shard, and verifies that it belongs to this stripe and slot.
func readStripeInSlot(id string, scheme Scheme, sources []Source, slot int) (*Stripe, error) {
	if slot >= len(sources) || sources[slot] == nil {
		return nil, errUnopened
	}
	s, at, err := ReadStripe(sources[slot])
	if err != nil {
		return nil, err
	}
	if at != slot {
		return nil, fmt.Errorf("%w: the shard belongs to slot %d", ErrCorrupt, at)
	}
	if s.ID != id || s.Scheme != scheme {
		return nil, fmt.Errorf("%w: the shard belongs to stripe %s (%v)", ErrCorrupt, s.ID, s.Scheme)
	}
	return s, nil
}

// parityTail is a parity shard's fixed-size footer, which locates the trailer.
type parityTail struct {
	at, length int64 // position of the trailer
	sum        uint64
	slot       int
}

func readTail(parity Source) (parityTail, error) {
	size := parity.Size()
	if size < headSize+tailSize {
		return parityTail{}, fmt.Errorf("%w: a file of %d bytes cannot be a parity shard", ErrCorrupt, size)
	}

	b := make([]byte, tailSize)
	if err := readFull(parity, b, size-tailSize); err != nil {
		return parityTail{}, fmt.Errorf("tail: %w", err)
	}

	t, err := decodeTail(b, size)
	if err != nil && !errors.Is(err, compat.ErrNewer) {
		return parityTail{}, fmt.Errorf("%w: tail: %w", ErrCorrupt, err)
	}
	return t, err
}

// decodeTail parses and verifies the footer of a parity shard with the given file size.
func decodeTail(b []byte, size int64) (parityTail, error) {
	if string(b[48:52]) != parityMagic || le.Uint64(b[56:]) != xxh3.Hash(b[:56]) {
		return parityTail{}, errors.New("invalid magic or checksum")
	}
	if v := int(le.Uint16(b[52:])); v != compat.ParityShard.Version {
		return parityTail{}, cmp.Or(compat.ParityShard.Check(v), fmt.Errorf("invalid version %d", v))
	}
	if f := le.Uint64(b[32:]); f != 0 {
		return parityTail{}, compat.Newer("the parity shard has unknown required features %#x", f)
	}

	t := parityTail{
		at:     int64(le.Uint64(b)),
		length: int64(le.Uint64(b[8:])),
		sum:    le.Uint64(b[16:]),
		slot:   int(le.Uint16(b[40:])),
	}
	recordedSize := int64(le.Uint64(b[24:]))
	reserved := b[42:48]

	lengthInRange := 0 <= t.length && t.length <= maxTrailer
	offsetInRange := headSize <= t.at && t.at <= size
	endsAtTail := t.at+t.length+tailSize == size
	if !lengthInRange || !offsetInRange || !endsAtTail || recordedSize != size || !allZero(reserved) {
		return parityTail{}, fmt.Errorf("a trailer of %d bytes at offset %d does not fit a file of %d bytes",
			t.length, t.at, size)
	}
	return t, nil
}

// decodeTrailer parses and validates the stripe description in a parity shard's trailer. It does not retain b.
func decodeTrailer(b []byte) (*Stripe, error) {
	s := &Stripe{}
	c := trailerReader{rest: b}
	s.ID = c.text()
	s.Scheme = Scheme{int(c.u16()), int(c.u16())}
	if n := c.u32(); c.err == nil && n != blockSize {
		return nil, fmt.Errorf("unsupported block size of %d bytes; this build reads %d", n, blockSize)
	}
	if err := errors.Join(c.err, s.Scheme.Check()); err != nil {
		return nil, err
	}
	if s.Scheme.Copies() {
		return nil, errors.New("the trailer names a replication scheme, but replicas have no trailer")
	}

	for range s.Scheme.Data {
		m := Shard{Size: int64(c.u64()), Hash: hex.EncodeToString(c.take(16))}
		m.Name = c.text()
		s.Data = append(s.Data, m)
	}

	c.pad(len(b))
	if err := errors.Join(c.err, s.check()); err != nil {
		return nil, err
	}
	if int64(len(c.rest)) != 8*s.countSums() {
		return nil, fmt.Errorf("the trailer has %d bytes of checksums, expected %d", len(c.rest), 8*s.countSums())
	}

	s.sums = s.newSums()
	for _, sums := range s.sums {
		for n := range sums {
			sums[n] = c.u64()
		}
	}

	return s, nil
}

// newSums allocates one checksum for each block of each shard in the stripe.
func (s *Stripe) newSums() [][]uint64 {
	all := make([]uint64, s.countSums())
	by := make([][]uint64, s.Scheme.Width())
	for slot := range by {
		n := blocksOf(s.payloadSize(slot))
		by[slot] = all[:n:n]
		all = all[n:]
	}
	return by
}

// checkEnvelope verifies a shard's size and, for a parity shard, its header, trailer and footer.
func (s *Stripe) checkEnvelope(slot int, src Source) error {
	if src.Size() != s.Size(slot) {
		return fmt.Errorf("%w: the shard has %d bytes, expected %d", ErrCorrupt, src.Size(), s.Size(slot))
	}
	if slot < s.Scheme.Data || s.Scheme.Copies() {
		return nil
	}
	if err := checkBytes(src, 0, s.head(slot)); err != nil {
		return fmt.Errorf("head: %w", err)
	}
	if err := checkBytes(src, headSize+s.codedSize(), s.foot(slot)); err != nil {
		return fmt.Errorf("trailer: %w", err)
	}
	return nil
}

func checkBytes(src Source, at int64, want []byte) error {
	got := make([]byte, len(want))
	if err := readFull(src, got, at); err != nil {
		return err
	}
	if !bytes.Equal(got, want) {
		return fmt.Errorf("%w: the shard's metadata does not match the stripe", ErrCorrupt)
	}
	return nil
}

// readFull reads len(b) bytes at off. A file that ends earlier is corrupt.
func readFull(src io.ReaderAt, b []byte, off int64) error {
	n, err := src.ReadAt(b, off)
	if n == len(b) {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		return fmt.Errorf("%w: truncated at byte %d", ErrCorrupt, off+int64(n))
	}
	return err
}

func allZero(b []byte) bool {
	for _, x := range b {
		if x != 0 {
			return false
		}
	}
	return true
}
