package replica

import (
	"bytes"
	"errors"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/tarnlake/tarn/api/fault"
)

// TestDamagedVote: a term or a vote that a disk has changed, cut, or put under
// another name is told, and never taken for one; one that was never there is
// none.
func TestDamagedVote(t *testing.T) {
	mem := &memStore{InmemStore: raft.NewInmemStore()}
	s := checksummedLog{mem}
	if _, err := s.GetUint64(keyTerm); err != raftboltdb.ErrKeyNotFound || s.verify() != nil {
		t.Errorf("before there is one: %v, %v; want %v and nothing wrong", err, s.verify(), raftboltdb.ErrKeyNotFound)
	}
	if err := s.SetUint64(keyTerm, 7); err != nil {
		t.Fatal(err)
	}
	if term, err := s.GetUint64(keyTerm); term != 7 || err != nil || s.verify() != nil {
		t.Errorf("got %d, %v, %v; want 7", term, err, s.verify())
	}
	whole, _ := mem.Get(keyTerm)
	refused := func(what string, key, value []byte) {
		t.Helper()
		if err := mem.Set(key, value); err != nil {
			t.Fatal(err)
		}
		if _, err := s.GetUint64(key); !fault.IsCode(err, fault.Corrupt) || !fault.IsCode(s.verify(), fault.Corrupt) {
			t.Errorf("%s: %v, %v; want CORRUPT", what, err, s.verify())
		}
	}
	for bit := range len(whole) * 8 {
		bad := bytes.Clone(whole)
		bad[bit/8] ^= 1 << (bit % 8)
		refused("a bit", keyTerm, bad)
	}
	for n := range whole {
		refused("the end is missing", keyTerm, whole[:n])
	}
	if err := mem.Set(keyTerm, whole); err != nil {
		t.Fatal(err)
	}
	refused("another's", keyVotes[1], whole)
}

// TestEntriesThatRaftCannotRead: what raft would panic at is not stored, whoever
// sends it.
func TestEntriesThatRaftCannotRead(t *testing.T) {
	mem := &memStore{InmemStore: raft.NewInmemStore()}
	s := checksummedLog{mem}
	good := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "n1"}}})
	for name, l := range map[string]raft.Log{
		"no configuration": {Type: raft.LogConfiguration, Data: []byte("\xff\xff\xff\xff")},
		"half of one":      {Type: raft.LogConfiguration, Data: good[:len(good)/2]},
		"an old kind":      {Type: raft.LogAddPeerDeprecated, Data: good},
		"no kind":          {Type: 99},
	} {
		l.Index = 1
		l.Term = 1
		if err := s.StoreLog(&l); !errors.Is(err, errInvalidEntry) {
			t.Errorf("%s: got %v; want %v", name, err, errInvalidEntry)
		}
	}
	if last, err := mem.LastIndex(); last != 0 || err != nil {
		t.Errorf("entries up to %d are stored; want none", last)
	}
	if err := s.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: good}); err != nil {
		t.Errorf("a configuration: %v", err)
	}
}
