package replica

import (
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"
)

// receivedSnapshots validates Raft snapshots from other nodes before they are kept. Only the two newest snapshots are
// retained, so two invalid snapshots would displace all valid ones.
type receivedSnapshots struct {
	raft.SnapshotStore
	check func(io.Reader) error // reads to the end, or returns an error
}

// Create begins a Raft snapshot, which is either taken locally or received from the leader.
func (s receivedSnapshots) Create(
	v raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	// The store names a snapshot after its index and the millisecond. A purge takes two at one index, and equal names
	// would stop the node.
	time.Sleep(time.Millisecond)
	sink, err := s.SnapshotStore.Create(v, index, term, c, at, t)
	if err != nil {
		return nil, err
	}
	return &checkedSink{SnapshotSink: sink, check: s.check}, nil
}

// checkedSink validates a received Raft snapshot while it is written.
type checkedSink struct {
	raft.SnapshotSink
	check       func(io.Reader) error // nil: no check
	to          *io.PipeWriter        // nil: nothing was written
	checkResult chan error
}

// skipCheck turns validation off, for Raft snapshots that this node takes itself.
func (s *checkedSink) skipCheck() { s.check = nil }

func (s *checkedSink) Write(b []byte) (int, error) {
	if s.check != nil {
		if s.to == nil {
			s.begin()
		}
		if _, err := s.to.Write(b); err != nil {
			return 0, err
		}
	}
	return s.SnapshotSink.Write(b)
}

func (s *checkedSink) begin() {
	from, to := io.Pipe()
	s.to = to
	s.checkResult = make(chan error, 1)
	go func() {
		err := s.check(from)
		from.CloseWithError(err) // further writes fail
		s.checkResult <- err
	}()
}

// Close keeps the Raft snapshot if it is valid.
func (s *checkedSink) Close() error {
	if err := s.end(nil); err != nil {
		return errors.Join(err, s.SnapshotSink.Cancel())
	}
	return s.SnapshotSink.Close()
}

// Cancel discards the unfinished Raft snapshot.
func (s *checkedSink) Cancel() error {
	_ = s.end(errors.New("the snapshot was canceled"))
	return s.SnapshotSink.Cancel()
}

// end waits for a received Raft snapshot's validation and returns the result. why is nil if the snapshot was written
// completely.
func (s *checkedSink) end(why error) error {
	if s.to == nil {
		return nil
	}
	s.to.CloseWithError(why)
	s.to = nil
	return <-s.checkResult
}
