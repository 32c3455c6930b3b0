package replica

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/tarnlake/tarn/api/fault"
	"golang.org/x/sys/unix"
)

// bbolt maps its file into memory and does not validate it. One wrong pointer in a page crashes the
// whole process. So all pages that the newest meta page reaches are checked before bbolt opens the
// file: kinds, bounds, order of keys, and that no page is reached twice.

// boltPages validates all pages of a bbolt file in one walk.
type boltPages struct {
	f        io.ReaderAt
	pageSize uint64
	pages    uint64 // the number of pages in use or free; later pages of the file were never used
	reached  map[uint64]bool
}

const (
	boltElement    = 16 // the size of an element of a branch or leaf page, before the keys
	boltBucketHead = 16 // root page and sequence number
	boltDepth      = 32 // deeper than any real tree
	boltBranch     = 1  // flags of pages
	boltLeaf       = 2
	boltIsBucket   = 1 // flag of a leaf element
	boltNoFreelist = 1<<64 - 1
)

// Offsets of the fields in the content of a meta page.
const (
	boltMetaRoot     = 16
	boltMetaFreelist = 32
	boltMetaPages    = 40
	boltMetaTxID     = 48
)

// leafVisitor is called for each leaf element of a bbolt B-tree.
type leafVisitor func(key, value []byte, bucket bool) error

var le = binary.LittleEndian

// checkLog rejects a Raft log file that is damaged, or that another process writes (fault.Conflict). A missing file is
// no error, because bbolt creates it.
func checkLog(path string) error {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return err // created and never written
	}

	size, err := checkMetas(f)
	if err != nil {
		return damagedLog(path, err)
	}

	if _, err := walkPages(f, info.Size(), size); err != nil {
		lockErr := unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB)
		if errors.Is(lockErr, unix.EWOULDBLOCK) {
			return logInUseError(path) // it changed during the check
		}
		return damagedLog(path, err)
	}
	return nil
}

func logInUseError(path string) error {
	return fault.Errorf(fault.Conflict, "the catalog's log %s is in use by another process", path).
		WithHint("stop the other server, or use another directory")
}

// walkPages validates the pages that the newest meta page reaches, and returns their numbers.
func walkPages(f io.ReaderAt, bytes, size int64) (map[uint64]bool, error) {
	meta, err := newestMeta(f, size)
	if err != nil {
		return nil, err
	}

	w := &boltPages{
		f:        f,
		pageSize: uint64(size),
		pages:    le.Uint64(meta[boltMetaPages:]),
		reached:  map[uint64]bool{0: true, 1: true},
	}
	if size < 512 || w.pages > uint64(bytes)/w.pageSize {
		return nil, fmt.Errorf("%d bbolt pages of %d bytes do not fit into the file size of %d bytes",
			w.pages, size, bytes)
	}
	if le.Uint64(meta[boltMetaFreelist:]) != boltNoFreelist {
		return nil, errors.New("the bbolt file has a freelist, which Tarn never writes")
	}
	return w.reached, w.checkRoot(le.Uint64(meta[boltMetaRoot:]))
}

// newestMeta returns the content of the meta page that bbolt uses.
func newestMeta(f io.ReaderAt, pageSize int64) ([]byte, error) {
	var metas [2][boltMetaSize]byte
	for i := range metas {
		if _, err := f.ReadAt(metas[i][:], int64(i)*pageSize+boltPageHead); err != nil {
			return nil, err
		}
	}
	if le.Uint64(metas[1][boltMetaTxID:]) > le.Uint64(metas[0][boltMetaTxID:]) {
		return metas[1][:], nil
	}
	return metas[0][:], nil
}

// checkRoot validates a bbolt file from its root page. Raft's two buckets must exist, because bbolt would silently
// recreate them empty.
func (w *boltPages) checkRoot(id uint64) error {
	buckets := map[string]bool{}
	err := w.checkTree(id, nil, nil, 0, func(key, _ []byte, bucket bool) error {
		buckets[string(key)] = bucket
		return nil
	})
	if err != nil {
		return err
	}
	if len(buckets) != 2 || !buckets["logs"] || !buckets["conf"] {
		return errors.New("the bbolt file does not have exactly the buckets logs and conf")
	}
	return nil
}

// readPage reads a bbolt page with its overflow pages, and rejects pages that were already visited.
func (w *boltPages) readPage(id uint64) ([]byte, error) {
	if id < 2 || id >= w.pages {
		return nil, fmt.Errorf("bbolt page %d does not exist", id)
	}

	head := make([]byte, boltPageHead)
	if _, err := w.f.ReadAt(head, int64(id*w.pageSize)); err != nil {
		return nil, err
	}

	over := uint64(le.Uint32(head[12:]))
	if le.Uint64(head) != id || over >= w.pages-id {
		return nil, fmt.Errorf("bbolt page %d has a wrong page number, or extends past the end of the file", id)
	}

	for i := id; i <= id+over; i++ {
		if w.reached[i] {
			return nil, fmt.Errorf("bbolt page %d is referenced twice", i)
		}
		w.reached[i] = true
	}

	b := make([]byte, (over+1)*w.pageSize)
	_, err := w.f.ReadAt(b, int64(id*w.pageSize))
	return b, err
}

// checkTree validates a bbolt B-tree page and all pages below it. Its keys must be at least low, and less than high
// unless high is nil. each is called for every leaf element.
func (w *boltPages) checkTree(id uint64, low, high []byte, depth int, each leafVisitor) error {
	b, err := w.readPage(id)
	if err != nil {
		return err
	}

	switch flags := le.Uint16(b[8:]); {
	case depth > boltDepth:
		return fmt.Errorf("bbolt page %d exceeds the maximum B-tree depth", id)
	case flags == boltBranch:
		err = w.checkBranch(b, low, high, depth, each)
	case flags == boltLeaf:
		err = w.checkLeaf(b, low, high, each)
	default:
		err = fmt.Errorf("unknown bbolt page type %#x", flags)
	}
	if err != nil {
		return fmt.Errorf("page %d: %w", id, err)
	}

	return nil
}

// element returns the n bytes to which element i of a bbolt page points.
func element(b []byte, i int, at, n uint64) ([]byte, error) {
	from := boltPageHead + uint64(i)*boltElement + at
	count := uint64(le.Uint16(b[10:]))
	if from < boltPageHead+count*boltElement || from > uint64(len(b)) || n > uint64(len(b))-from {
		return nil, fmt.Errorf("B-tree element %d points outside its page", i)
	}
	return b[from : from+n : from+n], nil
}

// elements returns the element headers of a bbolt page, 16 bytes each.
func elements(b []byte) ([][]byte, error) {
	all := make([][]byte, le.Uint16(b[10:]))
	for i := range all {
		from := boltPageHead + i*boltElement
		if from+boltElement > len(b) {
			return nil, fmt.Errorf("%d B-tree elements do not fit into the page", len(all))
		}
		all[i] = b[from : from+boltElement]
	}
	return all, nil
}

func (w *boltPages) checkBranch(b, low, high []byte, depth int, each leafVisitor) error {
	all, err := elements(b)
	if err != nil {
		return err
	}
	if len(all) == 0 {
		return errors.New("the B-tree branch page has no children")
	}

	keys := make([][]byte, len(all))
	for i, e := range all {
		keys[i], err = element(b, i, uint64(le.Uint32(e)), uint64(le.Uint32(e[4:])))
		if err != nil {
			return err
		}
	}

	if err := checkKeyOrder(keys, low, high); err != nil {
		return err
	}

	for i, e := range all {
		next := high
		if i+1 < len(keys) {
			next = keys[i+1]
		}
		if err := w.checkTree(le.Uint64(e[8:]), keys[i], next, depth+1, each); err != nil {
			return err
		}
	}

	return nil
}

func (w *boltPages) checkLeaf(b, low, high []byte, each leafVisitor) error {
	all, err := elements(b)
	if err != nil {
		return err
	}

	keys := make([][]byte, len(all))
	for i, e := range all {
		ksize := uint64(le.Uint32(e[8:]))
		vsize := uint64(le.Uint32(e[12:]))
		pair, err := element(b, i, uint64(le.Uint32(e[4:])), ksize+vsize)
		if err != nil {
			return err
		}
		keys[i] = pair[:ksize]

		bucket := le.Uint32(e) == boltIsBucket
		if !bucket && le.Uint32(e) != 0 {
			return fmt.Errorf("B-tree leaf element %d has unknown flags", i)
		}
		if bucket {
			if err := w.checkBucket(pair[ksize:]); err != nil {
				return err
			}
		}
		if err := each(keys[i], pair[ksize:], bucket); err != nil {
			return err
		}
	}

	return checkKeyOrder(keys, low, high)
}

// checkBucket validates a bbolt bucket's value: its root page or, for a small bucket, its inline content. Buckets must
// not be nested.
func (w *boltPages) checkBucket(b []byte) error {
	if len(b) < boltBucketHead {
		return errors.New("a bbolt bucket is truncated")
	}

	plain := func(_, _ []byte, bucket bool) error {
		if bucket {
			return errors.New("unexpected nested bbolt bucket")
		}
		return nil
	}

	if root := le.Uint64(b); root != 0 {
		return w.checkTree(root, nil, nil, 0, plain)
	}

	b = b[boltBucketHead:]
	if len(b) < boltPageHead || le.Uint16(b[8:]) != boltLeaf {
		return errors.New("an inline bbolt bucket has no valid leaf page")
	}

	return w.checkLeaf(b, nil, nil, plain)
}

func checkKeyOrder(keys [][]byte, low, high []byte) error {
	for i, k := range keys {
		ascends := i == 0 || bytes.Compare(keys[i-1], k) < 0
		inRange := bytes.Compare(k, low) >= 0 && (high == nil || bytes.Compare(k, high) < 0)
		if !ascends || !inRange {
			return fmt.Errorf("B-tree key %d is out of order", i)
		}
	}
	return nil
}
