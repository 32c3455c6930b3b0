package replica

import (
	"sync/atomic"

	"github.com/hashicorp/raft"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/longlock"
)

// JournalWriter durably appends the commands that follow the log index after to a journal.
type JournalWriter func(after uint64, commands []Entry) error

// journalFeed copies a sole voter's new log entries to the journal that continues a checkpoint on a second device. The
// journal has no gaps: it ends before the first entry that it cannot take, and the next checkpoint starts another.
type journalFeed struct {
	mu    longlock.Mutex // held during each append to the log
	write JournalWriter  // nil: the journal has ended

	copied atomic.Uint64 // the index of the journal's last command, or of its checkpoint
}

// during calls store, which appends entries to the log, and writes them to the journal in parallel.
func (j *journalFeed) during(logs []*raft.Log, decode commandDecoder, store func() error) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.write == nil {
		return store()
	}

	var writer contain.WaitGroup
	writer.Go(func() { j.append(logs, decode) })
	defer writer.Wait()
	return store()
}

// append writes entries to the journal. A command that may involve secrets ends it, and so do a failed write and
// a change of the membership, after which this node may not be the only voter.
func (j *journalFeed) append(logs []*raft.Log, decode commandDecoder) {
	write := j.write
	var commands []Entry
	for _, l := range logs {
		if l.Type == raft.LogConfiguration {
			j.write = nil
			break
		}
		if l.Type != raft.LogCommand || isBarrier(l.Data) {
			continue
		}
		if cmd, err := decode(l.Data); err != nil || !cmd.IsReplayable() {
			j.write = nil
			break
		}
		commands = append(commands, Entry{l.Index, l.Data})
	}
	if len(commands) == 0 {
		return
	}

	if err := write(j.copied.Load(), commands); err != nil {
		j.write = nil // the acknowledgement then waits for a checkpoint, which reports a lasting failure
		return
	}
	j.copied.Store(commands[len(commands)-1].Index)
}

// StartJournal records that a second device has the checkpoint of an index. It replaces the journal by one that
// continues this checkpoint, or by none if write is nil, and copies the entries that the log already has. It reports
// whether the earlier journals are obsolete. Only a sole voter may call it.
func (c *Catalog) StartJournal(checkpoint uint64, write JournalWriter) bool {
	j := &c.store.journal
	if j.mu.LockContext(c.open) != nil {
		return false
	}
	defer j.mu.Unlock()

	before := j.copied.Swap(checkpoint)
	j.write = nil
	logs, err := c.logsAfter(checkpoint) // fails if the log was compacted while the checkpoint was written
	if err == nil && write != nil {
		j.write = write
		j.append(logs, c.store.decode)
	}
	return j.copied.Load() >= before
}

func (c *Catalog) logsAfter(index uint64) (logs []*raft.Log, _ error) {
	last, err := c.store.LastIndex()
	for i := index + 1; i <= last && err == nil; i++ {
		logs = append(logs, new(raft.Log))
		err = c.store.GetLog(i, logs[len(logs)-1])
	}
	return logs, err
}

// Journaled returns the index up to which a checkpoint on a second device and its journal have all commands.
func (c *Catalog) Journaled() uint64 { return c.store.journal.copied.Load() }
