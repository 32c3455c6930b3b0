package replica

import (
	"bytes"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
)

// requests returns what a node sends: two messages, a snapshot of so many bytes,
// and another message.
func requests(t testing.TB, snapshot int) []byte {
	t.Helper()
	var b bytes.Buffer
	send := func(kind byte, message any) {
		b.WriteByte(kind)
		if err := codec.NewEncoder(&b, &codec.MsgpackHandle{}).Encode(message); err != nil {
			t.Fatal(err)
		}
	}
	entries := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: math.MaxUint64}
	for i := range 60 {
		entries.Entries = append(entries.Entries, &raft.Log{
			Index:      uint64(i),
			Data:       make([]byte, i*i*i),
			Extensions: []byte("Size"),
		})
	}
	send(0, entries)
	send(1, &raft.RequestVoteRequest{Term: 1 << 40, LeadershipTransfer: true})
	send(installSnapshot, &raft.InstallSnapshotRequest{
		Size:   int64(snapshot),
		Leader: []byte("Size"),
		Peers:  []byte("Size\x05"),
	})
	b.Write(bytes.Repeat([]byte{0xdd}, snapshot)) // each would announce an array
	send(4, &raft.TimeoutNowRequest{})
	return b.Bytes()
}

// TestScannerFindsEnds: however the bytes of a stream come, messages begin where
// they do for Raft.
func TestScannerFindsEnds(t *testing.T) {
	for _, snapshot := range []int{0, 1, 100, 200, 300, 70_000} {
		all := requests(t, snapshot)
		for range 50 {
			s := messageScanner{requests: true, maxBytes: 4 << 20}
			for p := all; len(p) > 0; {
				n := 1 + rand.IntN(min(len(p), 1+rand.IntN(5000)))
				if err := s.scan(p[:n]); err != nil {
					t.Fatal(err)
				}
				p = p[n:]
			}
			if s.within || s.raw != 0 || s.kind != 4 {
				t.Fatalf("snapshot of %d bytes: the scanner ends within a message: %+v", snapshot, s)
			}
		}
	}
}

// TestMessagesAreBounded: one that is larger than what nodes send, or says that it
// will be, ends its stream before Raft has the memory for it.
func TestMessagesAreBounded(t *testing.T) {
	entries := []byte{0, 0x81, 0xa7, 'E', 'n', 't', 'r', 'i', 'e', 's'}
	for name, message := range map[string][]byte{
		"long data":      append(entries, 0xc6, 0x7f, 0xff, 0xff, 0xff),
		"many entries":   append(entries, 0xdd, 0, 1, 0, 0),
		"many nothings":  append(append(entries, 0xdc, 0x0f, 0xff), bytes.Repeat([]byte{0x91}, 5000)...),
		"endless fields": append([]byte{0, 0xdf}, 0xff, 0xff, 0xff, 0xff),
		"odd snapshot":   {installSnapshot, 0x81, 0xa4, 'S', 'i', 'z', 'e', 0xc0},
		"less than none": {installSnapshot, 0x81, 0xa4, 'S', 'i', 'z', 'e', 0xff},
		"listed fields":  {installSnapshot, 0x91, 0x05},
	} {
		s := messageScanner{requests: true, maxBytes: maxRequestBytes}
		if err := s.scan(message); err == nil {
			t.Errorf("%s: it was taken", name)
		}
	}
}

// FuzzRaftStream: Raft's decoder sees the same messages as the scanner, or one of
// both refuses the stream.
func FuzzRaftStream(f *testing.F) {
	f.Add(requests(f, 100))
	f.Add([]byte{installSnapshot, 0x82, 0xa4, 'S', 'i', 'z', 'e', 5, 0xa4, 'S', 'i', 'z', 'e', 1, 0, 3, 0x80})
	f.Add([]byte{installSnapshot, 0x81, 0x81, 0xa4, 'S', 'i', 'z', 'e', 5, 1, 3, 0x80})
	f.Fuzz(func(t *testing.T, stream []byte) {
		s := messageScanner{requests: true, maxBytes: 1 << 16}
		if s.scan(stream) != nil {
			return
		}
		at := 0
		taken := messageScanner{requests: true, maxBytes: 1 << 16}
		for at < len(stream) {
			kind := stream[at]
			r := bytes.NewReader(stream[at+1:])
			message := map[byte]any{
				0:               &raft.AppendEntriesRequest{},
				1:               &raft.RequestVoteRequest{},
				installSnapshot: &raft.InstallSnapshotRequest{},
				3:               &raft.TimeoutNowRequest{},
				4:               &raft.RequestPreVoteRequest{},
			}[kind]
			if message == nil || codec.NewDecoder(r, &codec.MsgpackHandle{}).Decode(message) != nil {
				return
			}
			end := len(stream) - r.Len()
			if snapshot, ok := message.(*raft.InstallSnapshotRequest); ok && snapshot.Size > 0 {
				end = int(min(int64(len(stream)), int64(end)+snapshot.Size))
			}
			if err := taken.scan(stream[at:end]); err != nil || taken.within {
				t.Fatalf("a message of kind %d ends at %d for raft; the scanner is at %+v, %v", kind, end, taken, err)
			}
			at = end
		}
	})
}
