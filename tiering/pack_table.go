package tiering

import (
	"fmt"
	"math/rand/v2"
)

// packID identifies a pack on its disk. The upper half counts the packs. The lower half is random, so that a new pack
// never takes the name of a removed one, whose index may reappear after a crash.
type packID uint64

func (id packID) String() string { return fmt.Sprintf("%016x", uint64(id)) }

func (id packID) next() packID { return (id>>32+1)<<32 | packID(rand.Uint32()) }

// recordState says whether the shard of a record exists. The values are stored in indexes.
type recordState uint8

const (
	recordLive    recordState = iota
	recordTrashed             // in the trash of record.trashIndex
	recordDead                // deleted for good; the next rewrite of its pack drops the bytes
)

// record is the place and the state of a shard in a pack.
type record struct {
	recordHeader
	pack       *pack
	offset     int64  // of the content
	trashIndex uint64 // the catalog index that allowed the deletion; 0 if the disk itself has set the record aside
	state      recordState
	isDamaged  bool // a scan or a rewrite has found that the content does not match its checksum
}

// pack describes a pack file.
type pack struct {
	id        packID
	size      int64     // the bytes that records and deadBytes account for; a scan continues here
	records   []*record // dead ones stay until the index is saved
	keptBytes int64     // of live and trashed records, with their headers
	deadBytes int64     // of dead records and failed appends

	isDirty       bool  // the index on the disk is out of date
	mayBeUnsynced bool  // a scan has found records, which a killed process may have left only in the page cache
	hasBadHeader  bool  // a scrub has found a damaged header
	readErr       error // why the bytes after size could not all be read; the pack must stay as it is
}

// isEmpty reports whether the files of the pack can be removed, unless it is the active one.
func (p *pack) isEmpty() bool { return p.keptBytes == 0 && p.readErr == nil }

// packTable knows all records in the packs of a disk. It does no I/O, and is not safe for concurrent use.
type packTable struct {
	packs   map[packID]*pack
	live    map[string]*record            // by name
	trash   map[uint64]map[string]*record // by catalog index and name
	records int                           // live or trashed
	lastID  packID
}

func newPackTable() packTable {
	return packTable{packs: map[packID]*pack{}, live: map[string]*record{}, trash: map[uint64]map[string]*record{}}
}

// addPack adds a pack without records.
func (t *packTable) addPack(p *pack) *pack {
	t.packs[p.id] = p
	t.lastID = max(t.lastID, p.id)
	return p
}

// add adds a record to a pack. An interrupted rewrite leaves a shard in two packs. The record that is added later then
// stays live, unless only it is damaged, and the other goes to the trash.
func (t *packTable) add(p *pack, r *record) {
	r.pack = p
	p.records = append(p.records, r)
	if r.state == recordDead {
		return
	}
	p.keptBytes += r.recordBytes()
	t.records++

	other := t.live[r.name]
	switch {
	case r.state == recordTrashed:
		t.linkTrashed(r)
	case other == nil:
		t.live[r.name] = r
	case r.isDamaged && !other.isDamaged:
		t.moveToTrash(r, 0)
	default:
		t.moveToTrash(other, 0)
		t.live[r.name] = r
	}
}

// moveToTrash moves a live record to the trash of a catalog index.
func (t *packTable) moveToTrash(r *record, index uint64) {
	t.unlink(r)
	r.state = recordTrashed
	r.trashIndex = index
	r.pack.isDirty = true
	t.linkTrashed(r)
}

// linkTrashed lists a record in its trash. Like a rename, it replaces a record of the same name there.
func (t *packTable) linkTrashed(r *record) {
	if other := t.trash[r.trashIndex][r.name]; other != nil {
		t.remove(other)
	}
	if t.trash[r.trashIndex] == nil {
		t.trash[r.trashIndex] = map[string]*record{}
	}
	t.trash[r.trashIndex][r.name] = r
}

func (t *packTable) unlink(r *record) {
	if t.live[r.name] == r {
		delete(t.live, r.name)
	}
	if bin := t.trash[r.trashIndex]; bin[r.name] == r {
		delete(bin, r.name)
		if len(bin) == 0 {
			delete(t.trash, r.trashIndex)
		}
	}
}

// remove deletes a record for good.
func (t *packTable) remove(r *record) {
	if r.state == recordDead {
		return
	}
	t.unlink(r)
	r.state = recordDead
	t.records--
	r.pack.release(r)
}

// move notes that a record was copied to an offset of another pack. The caller resets the old pack's list of records.
func (t *packTable) move(r *record, to *pack, offset int64) {
	if r.state == recordDead { // it was replaced during the copy
		to.deadBytes += r.recordBytes()
		return
	}
	r.pack.release(r)
	r.pack = to
	r.offset = offset
	to.records = append(to.records, r)
	to.keptBytes += r.recordBytes()
}

// release counts the bytes of a record as dead.
func (p *pack) release(r *record) {
	p.keptBytes -= r.recordBytes()
	p.deadBytes += r.recordBytes()
	p.isDirty = true
}
