package recovery

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/tiering"
	"github.com/zeebo/xxh3"
)

// journalRecord has the commands of one append to a sole voter's log. See docs/internals/formats.md#journals.
type journalRecord struct {
	history  string // see historyOf
	after    uint64 // the index of the state to which the first command applies
	commands commandBatch
}

const (
	journalPrefix     = "TARNJRN"
	recordHeaderBytes = 12 // the size and the checksum of the rest
)

var journalMagic = compat.Journal.Magic(journalPrefix)

// historyOf identifies the log that a journal copies. A crash may leave a record whose entries never reached the log,
// and the next process reuses their indexes. But that process opens an epoch before it writes a checkpoint.
func historyOf(s *catalog.State) string { return fmt.Sprintf("%s/%d", s.Lineage(), s.Epochs.Last()) }

func (r *journalRecord) code(c *manifest.Codec) {
	c.String(&r.history)
	manifest.Int(c, &r.after)
	r.commands.code(c)
}

func (r *journalRecord) encode(keys *crypt.Keyring) []byte {
	body := append([]byte(journalMagic), keys.Encrypt(manifest.Encode(r.code), 0)...)
	header := binary.LittleEndian.AppendUint32(nil, uint32(len(body)))
	header = binary.LittleEndian.AppendUint64(header, xxh3.Hash(body))
	return append(header, body...)
}

// recordBodies returns the intact records of a journal. It skips the others, because a crash may tear the last one.
// A replay notices if any other is missing.
func recordBodies(journal []byte) (bodies [][]byte) {
	for at := 0; at+recordHeaderBytes <= len(journal); at += tiering.JournalBlock {
		size := int(binary.LittleEndian.Uint32(journal[at:]))
		sum := binary.LittleEndian.Uint64(journal[at+4:])
		rest := journal[at+recordHeaderBytes:]
		if size >= len(journalMagic) && size <= len(rest) && xxh3.Hash(rest[:size]) == sum {
			bodies = append(bodies, rest[:size])
			at += (recordHeaderBytes + size - 1) / tiering.JournalBlock * tiering.JournalBlock
		}
	}
	return bodies
}

func decodeRecord(keys *crypt.Keyring, body []byte) (r journalRecord, _ error) {
	if err := compat.Journal.CheckMagic(journalPrefix, body); err != nil {
		return r, err
	}
	fields, err := keys.Decrypt(body[len(journalMagic):], 0)
	if err != nil {
		return r, err
	}
	err = manifest.Decode(fields, r.code)
	return r, err
}

// ReplayJournals returns a state with the commands that follow it in the journals on disks; s itself if there are none.
// The error describes the journals that could not be replayed to their end. If it wraps compat.ErrNewer, the result
// must not be used.
func ReplayJournals(keys *crypt.Keyring, s *catalog.State, disks []*tiering.Disk) (_ *catalog.State, damage error) {
	on := map[string]*tiering.Disk{} // maps a journal's path to its disk
	for _, m := range disks {
		paths, err := m.Journals()
		damage = errors.Join(damage, err)
		for _, path := range paths {
			on[path] = m
		}
	}

	oldestFirst := func(a, b string) int { return cmp.Compare(filepath.Base(a), filepath.Base(b)) }
	for _, path := range slices.SortedFunc(maps.Keys(on), oldestFirst) {
		err := on[path].ReadCheckpoint(path, func(r *io.SectionReader) error {
			journal, readErr := io.ReadAll(r)
			next, err := replayJournal(keys, s, journal)
			s = next
			return errors.Join(err, readErr)
		})
		if err != nil {
			damage = errors.Join(damage, compat.In(path, err))
		}
	}
	return s, damage
}

// replayJournal returns the last state that it has reached, also with an error.
func replayJournal(keys *crypt.Keyring, s *catalog.State, journal []byte) (*catalog.State, error) {
	for _, body := range recordBodies(journal) {
		r, err := decodeRecord(keys, body)
		if err != nil || r.history != historyOf(s) {
			return s, err
		}
		if r.after > s.Index() {
			return s, fmt.Errorf("log entries %d to %d are missing, so later ones cannot be replayed",
				s.Index()+1, r.after)
		}
		for _, e := range r.commands {
			if e.Index <= s.Index() {
				continue
			}
			next, err := applyEntry(s, e)
			if err != nil {
				return s, err
			}
			s = next
		}
	}
	return s, nil
}
