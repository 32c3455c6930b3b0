package recovery

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/s2"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/tiering"
	"github.com/zeebo/xxh3"
)

// incrementalCheckpoint is a checkpoint that consists of an earlier state, its base, and the commands since. Its file
// has incrementMagic, the xxh3 checksum of the rest, and the fields. See docs/internals/backup.md.
type incrementalCheckpoint struct {
	manifests []string // the first has the encoded base as its only page; the base refers to the others
	batches   [][]byte // S2 blocks of commands
}

const incrementPrefix = "TARNINC"

var incrementMagic = compat.IncrementalCheckpoint.Magic(incrementPrefix)

func (in *incrementalCheckpoint) code(c *manifest.Codec) {
	c.Strings(&in.manifests)
	c.Require(len(in.manifests) > 0)
	for i := range manifest.Slice(c, &in.batches) {
		c.Bytes(&in.batches[i])
	}
}

func (in *incrementalCheckpoint) encode() []byte {
	fields := manifest.Encode(in.code)
	header := binary.LittleEndian.AppendUint64([]byte(incrementMagic), xxh3.Hash(fields))
	return append(header, fields...)
}

// readIncrement returns nil, and consumes nothing, if the checkpoint is not incremental.
func readIncrement(r *bufio.Reader) (*incrementalCheckpoint, error) {
	if magic, _ := r.Peek(len(incrementMagic)); string(magic) != incrementMagic {
		return nil, compat.IncrementalCheckpoint.CheckMagic(incrementPrefix, magic)
	}
	b, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	b = b[len(incrementMagic):]
	if len(b) < 8 || binary.LittleEndian.Uint64(b) != xxh3.Hash(b[8:]) {
		return nil, errors.New("incremental checkpoint: checksum mismatch")
	}
	in := new(incrementalCheckpoint)
	return in, manifest.Decode(b[8:], in.code)
}

// commandBatch holds the commands between two checkpoints.
type commandBatch []replica.Entry

func (b *commandBatch) code(c *manifest.Codec) {
	for i := range manifest.Slice(c, b) {
		manifest.Int(c, &(*b)[i].Index)
		c.Bytes(&(*b)[i].Command)
	}
}

// checkpointBase is the incremental checkpoint that a Checkpointer extends.
type checkpointBase struct {
	incrementalCheckpoint
	pinned [2]manifest.Set // keeps the checkpoint's manifests from being collected
	last   *catalog.State  // the result of all batches
	budget int             // bytes of batches that may be written before a new base is cheaper
}

// rewriteRatio is the cost of a byte of a base, which must be encoded, relative to a byte of a batch, which is only
// written again.
const rewriteRatio = 16

// encode returns the checkpoint of a state, and the manifests that it needs. After an error c.base is nil.
func (c *Checkpointer) encode(view *catalog.State) (encoded []byte, manifests []string, _ error) {
	if c.extend(view) {
		return c.base.encode(), c.base.manifests, nil
	}

	c.base = nil
	var root bytes.Buffer
	if err := view.ForDisks().EncodeRoot(&root); err != nil {
		return nil, nil, err
	}
	if root.Len() < c.cfg.IncrementalFrom {
		return root.Bytes(), view.Manifests().Names(), nil
	}

	w := manifest.Set{}.NewWriter(c.cfg.Manifests, 0)
	page := w.Add(func(c *manifest.Codec) { c.Bytes(new(root.Bytes())) })
	own := w.Finish(&page)
	c.base = &checkpointBase{
		pinned: [...]manifest.Set{own, view.Manifests()},
		last:   view,
		budget: rewriteRatio * root.Len(),
	}
	c.base.manifests = append(own.Names(), view.Manifests().Names()...)
	return c.base.encode(), c.base.manifests, nil
}

// extend adds the commands up to a state to the increment. It returns false if a new base is needed.
func (c *Checkpointer) extend(view *catalog.State) bool {
	b := c.base
	if b == nil || !view.ReplayableFrom(b.last) {
		return false
	}
	entries, err := c.cfg.Log(b.last.Index(), view.Index())
	if err != nil {
		return false
	}

	commands := manifest.Encode((*commandBatch)(&entries).code)
	b.batches = append(b.batches, s2.Encode(nil, commands))
	b.last = view
	for _, block := range b.batches {
		b.budget -= len(block)
	}
	return b.budget > 0
}

// decodeCheckpoint returns the state in a checkpoint, or nil if the checkpoint or all copies of one of its manifests
// are damaged.
func decodeCheckpoint(from io.Reader, store *manifest.Store) (*catalog.State, error) {
	r := bufio.NewReader(from)
	in, err := readIncrement(r)
	if err != nil {
		return nil, err
	}
	if in != nil {
		return in.replay(store)
	}
	return decodeComplete(r, store)
}

func decodeComplete(r io.Reader, store *manifest.Store) (*catalog.State, error) {
	s, err := catalog.DecodeRoot(r, store)
	if err != nil {
		return nil, err
	}
	if err := s.Manifests().Verify(); err != nil {
		return nil, err
	}
	return s, nil
}

func (in *incrementalCheckpoint) replay(store *manifest.Store) (*catalog.State, error) {
	page, err := store.Page(in.manifests[0], 0)
	if err != nil {
		return nil, err
	}
	var root []byte
	if err := manifest.Decode(page, func(c *manifest.Codec) { c.Bytes(&root) }); err != nil {
		return nil, err
	}
	s, err := decodeComplete(bytes.NewReader(root), store)
	if err != nil {
		return nil, err
	}

	for _, block := range in.batches {
		s, err = applyBatch(s, block)
		if err != nil {
			return nil, err
		}
	}
	return s, nil
}

func applyBatch(s *catalog.State, block []byte) (*catalog.State, error) {
	var entries commandBatch
	encoded, err := s2.Decode(nil, block)
	if err := errors.Join(err, manifest.Decode(encoded, entries.code)); err != nil {
		return nil, err
	}
	for _, e := range entries {
		s, err = applyEntry(s, e)
		if err != nil {
			return nil, err
		}
	}
	return s, nil
}

func applyEntry(s *catalog.State, e replica.Entry) (_ *catalog.State, err error) {
	defer contain.Recover("a catalog command", &err)
	defer manifest.Recover(&err)
	cmd, err := catalog.DecodeCommand(e.Command)
	if err != nil {
		err = cmp.Or(protocols.BuildProtocols().Understands("the command", s.Protocol()), err)
		return nil, compat.In(fmt.Sprint("log entry ", e.Index), err)
	}
	s, _ = s.Apply(cmd, e.Index)
	return s, nil
}

// ManifestsOn returns the manifests that the checkpoints on a disk need.
func ManifestsOn(keys *crypt.Keyring, m *tiering.Disk) (all []string, err error) {
	paths, err := m.Checkpoints()
	for _, path := range paths {
		readErr := readCheckpoint(keys, m, path, func(from io.Reader) error {
			names, err := manifestsOf(bufio.NewReader(from))
			all = append(all, names...)
			return err
		})
		if readErr != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", path, readErr))
		}
	}
	return all, err
}

func manifestsOf(r *bufio.Reader) ([]string, error) {
	switch in, err := readIncrement(r); {
	case err != nil:
		return nil, err
	case in != nil:
		return in.manifests, nil
	}
	return catalog.ManifestsOf(r)
}
