package tiering

import (
	"errors"
	"fmt"
)

// maxPackBytes is the size at which a pack is closed. It bounds the cost of a rewrite, and of the scan at a start.
const maxPackBytes = 4 << 20

// packLimit returns the size at which a pack is closed on a disk. On a small disk, a rewrite must fit into the last
// quarter of the reserve.
func packLimit(s Space) int64 {
	if s.Total <= 0 {
		return maxPackBytes
	}
	return min(s.Total/100, maxPackBytes)
}

// pendingAppend is a shard that waits for its batch.
type pendingAppend struct {
	header  recordHeader
	content []byte
	done    chan error // gets one value
}

// hasRoom reports whether the table may take another record.
func (s *packStore) hasRoom() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.table.records+len(s.queue) < s.maxRecords
}

// append makes a shard durable. The table must be loaded.
//
// This is a group commit without a timer: whoever gets the lock writes all waiting shards with one flush, and the
// shards that arrive meanwhile form the next batch.
func (s *packStore) append(name string, content []byte) error {
	a := &pendingAppend{header: recordHeaderOf(name, content), content: content, done: make(chan error, 1)}
	s.withLock(func() { s.queue = append(s.queue, a) })

	select {
	case err := <-a.done:
		return err
	case s.appendLock <- struct{}{}:
		defer s.appendLock.unlock()
		s.flushQueue()
		return <-a.done
	}
}

// flushQueue writes the waiting shards, and sends each the result. The caller holds appendLock.
func (s *packStore) flushQueue() {
	var shards []*pendingAppend
	s.withLock(func() {
		shards = s.queue
		s.queue = nil
	})
	if len(shards) == 0 {
		return
	}

	err := errors.New("the append to a pack has panicked") // the others must not wait for ever
	defer func() {
		for _, a := range shards {
			a.done <- err
		}
	}()
	err = s.writeBatch(shards)
}

func (s *packStore) writeBatch(shards []*pendingAppend) error {
	if err := s.disk.Suspect(); err != nil {
		return err
	}
	p, f, err := s.openActive()
	if err != nil {
		s.withLock(s.closeActiveLocked)
		return err
	}

	batch := packBatch{codec: s.codec(p.id), start: p.size}
	records := make([]*record, len(shards))
	for i, a := range shards {
		records[i] = &record{recordHeader: a.header, offset: batch.add(a.header, a.content)}
	}
	batch.pad()
	err = s.disk.writeAndClose(f, batch.bytes)

	s.mu.Lock()
	defer s.mu.Unlock()
	p.size = batch.end()
	if err != nil || p.size >= s.limit {
		// After a failure, any part of the batch may be on the disk, and a later flush would not report its loss.
		s.closeActiveLocked()
	}
	if err != nil {
		p.deadBytes += int64(len(batch.bytes))
		return err
	}
	for _, r := range records {
		s.table.add(p, r)
	}
	return nil
}

// closeActiveLocked ends the appends to the active pack, if any, for good. The caller holds appendLock and mu.
func (s *packStore) closeActiveLocked() {
	if s.active != nil {
		s.active.isDirty = true
		s.active = nil
	}
}

// openActive opens the active pack for an append, or creates one. The caller holds appendLock.
func (s *packStore) openActive() (*pack, Handle, error) {
	p := s.active
	if p == nil {
		return s.createActive()
	}

	f, err := s.disk.fs.Append(s.path(p.id, packSuffix))
	if IsNotExist(err) {
		return s.createActive()
	}
	if err != nil {
		return nil, nil, s.disk.createError(err)
	}
	if info, err := f.Stat(); err != nil || info.Size() != p.size {
		f.Close() // nothing was written
		return s.createActive()
	}
	return p, f, nil
}

// createActive begins a new pack. A process never appends to a pack that it has not created, because it cannot know
// whether the last flush succeeded.
func (s *packStore) createActive() (*pack, Handle, error) {
	space, err := s.disk.Space()
	if err != nil {
		return nil, nil, s.disk.classifyWriteError(err)
	}

	var p *pack
	s.withLock(func() {
		s.closeActiveLocked()
		p = s.newPackLocked()
		s.active = p
		s.limit = packLimit(space)
	})
	f, err := s.disk.fs.Create(s.path(p.id, packSuffix), modePack)
	if err != nil {
		return nil, nil, fmt.Errorf("create pack: %w", s.disk.createError(err))
	}
	if err := s.disk.syncDir(s.dir()); err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	return p, f, nil
}

// newPackLocked adds an empty pack to the table. That precedes its files, so that they are removed after any failure.
func (s *packStore) newPackLocked() *pack { return s.table.addPack(&pack{id: s.table.lastID.next()}) }

// writeAndClose makes bytes durable at the end of a file, and closes it.
func (d *Disk) writeAndClose(f Handle, b []byte) error {
	if _, err := f.Write(b); err != nil {
		return errors.Join(d.classifyWriteError(err), f.Close())
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return d.markSuspect(err)
	}
	d.noSpace.Record(nil)
	return nil
}
