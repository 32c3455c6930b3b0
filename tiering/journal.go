package tiering

import (
	"crypto/rand"
	"errors"
	"path/filepath"
	"slices"
)

const journalEnd = ".journal"

// JournalBlock is the unit of appends to a journal, so that a torn append cannot damage an earlier one.
const JournalBlock = 4096

// maxJournalBytes bounds the space of a journal, and the time and memory of its replay.
const maxJournalBytes = 64 << 20

// Journal is an append-only file with the catalog's commands after a checkpoint. It is not safe for concurrent use.
type Journal struct {
	disk *Disk
	path string
	room int64 // bytes
}

// CreateJournal creates an empty journal for a checkpoint. Like a checkpoint, it may use the reserve of a full disk.
func (d *Disk) CreateJournal(checkpoint string) (*Journal, error) {
	space, err := d.Space()
	if err != nil {
		return nil, err
	}
	j := &Journal{
		disk: d,
		path: filepath.Join(d.dir, checkpointDir, checkpoint+"-"+rand.Text()[:8]+journalEnd),
		room: maxJournalBytes,
	}
	if space.Total > 0 { // on a small disk it leaves most of the reserve's last quarter to checkpoints
		j.room = min(j.room, space.Total/200)
	}

	defer d.lockCheckpoints()()
	return j, d.Change(func() error { return ReplaceFile(d.fs, j.path, nil) })
}

// Append pads a record to whole blocks, and makes it durable. After an error the journal must not be used again.
func (j *Journal) Append(record []byte) error {
	record = append(record, make([]byte, -len(record)&(JournalBlock-1))...)
	j.room -= int64(len(record))
	if j.room < 0 {
		return errors.New("the journal is full")
	}
	if err := j.disk.Suspect(); err != nil {
		return err
	}

	j.disk.Wake()
	f, err := j.disk.fs.Append(j.path)
	if err != nil {
		return err
	}
	return j.disk.writeAndClose(f, record)
}

// Journals returns the paths of the disk's journals, the oldest first. ReadCheckpoint reads them.
func (d *Disk) Journals() ([]string, error) {
	all, err := d.catalogFiles(journalEnd)
	slices.Reverse(all)
	return all, err
}

// DropJournals removes the disk's journals, except for one, which may be nil.
func (d *Disk) DropJournals(except *Journal) error {
	all, err := d.Journals()
	for _, path := range all {
		if except == nil || path != except.path {
			err = errors.Join(err, d.fs.Remove(path))
		}
	}
	return err
}
