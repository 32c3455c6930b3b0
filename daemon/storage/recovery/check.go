package recovery

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/tiering"
	"github.com/zeebo/xxh3"
)

// Kind classifies a problem found on a disk.
type Kind string

// Kinds of problems. They are part of the JSON output.
const (
	Unreadable Kind = "unreadable" // a disk, or a file of the node, cannot be read
	Damaged    Kind = "damaged"    // a checksum or a hash does not match
	Missing    Kind = "missing"    // a file that the catalog lists does not exist
	Unknown    Kind = "unknown"    // a file that the catalog does not know, perhaps of a lost commit
	Unapplied  Kind = "unapplied"  // an intact entry of the Raft log whose command panics
	Diverged   Kind = "diverged"   // the voters have outvoted the catalog of this node
)

// Problem is one finding of a disk check or recovery, with the suggested next step.
type Problem struct {
	Kind  Kind   `json:"kind"`
	Where string `json:"where"` // a file, directory, stripe or table
	What  string `json:"what"`  // description
	Next  string `json:"next"`  // next command or step
}

// DiskReport summarizes the files of a disk.
type DiskReport struct {
	Disk    string `json:"disk"` // UUID
	Path    string `json:"path"`
	Shards  int    `json:"shards"`  // needed and intact
	Bytes   int64  `json:"bytes"`   // size of these shards
	Garbage int    `json:"garbage"` // moved to the trash at the next start
	Trash   int    `json:"trash"`   // deleted, and can be restored
	Unknown int    `json:"unknown"`
}

// Checker verifies the files on a node's disks against a catalog state. It is not safe for concurrent use.
type Checker struct {
	State    *catalog.State       // nil: check only the files' own checksums
	Keys     *crypt.Keyring       // nil: no encryption
	Report   func(Problem)        // called for each problem
	expected map[string]Reference // expected files of the current disk, by name
}

// Reference is a shard file that the catalog expects on a disk.
type Reference struct {
	Shard   topology.Shard
	Missing bool // the catalog knows that the file is missing
}

// References returns the shard files that a catalog state expects on a disk, by name.
func References(s *catalog.State, disk string) map[string]Reference {
	want := map[string]Reference{}
	for _, g := range s.Topology.Groups() {
		s.Topology.Stripes(g.ID, 0, func(at topology.Location) bool {
			for i, slot := range g.Slots {
				m, used := at.Shard(g.Scheme, i)
				if !used || (slot.Disk != disk && slot.From != disk) {
					continue
				}
				want[at.FileOf(g.Scheme, i).String()] = Reference{m, !slices.Contains(at.DisksOf(i), disk)}
			}
			return true
		})
	}
	return want
}

// Disk reads every file of a disk and changes nothing. It returns an error only if ctx ends; all other failures are
// reported as problems.
func (c *Checker) Disk(ctx context.Context, m *tiering.Disk) (DiskReport, error) {
	r := DiskReport{Disk: m.ID(), Path: m.Dir()}
	c.expected = map[string]Reference{}
	if c.State != nil {
		c.expected = References(c.State, m.ID())
	}

	files, err := m.Inventory()
	if err != nil {
		c.problem(Unreadable, m.Dir(), "tarn disk list: stop using the disk if the problem persists",
			"its files cannot be listed: %v", err)
		return r, nil
	}

	if err := m.CheckPacks(); err != nil {
		c.problem(Unreadable, m.Dir(), "tarn disk list: stop using the disk if the problem persists",
			"not all of its small shards can be listed: %v", err)
	}

	for _, f := range files {
		if err := ctx.Err(); err != nil {
			return r, err
		}
		c.checkFile(ctx, m, f, &r)
		delete(c.expected, f.Name)
	}

	for _, name := range sortedKeys(c.expected) {
		if !c.expected[name].Missing {
			c.problem(Missing, m.Path(name), "tarn server --dir DIR: "+
				"the node reports it, and the cluster rebuilds it from other copies if there are any",
				"the catalog lists this file, but it does not exist")
		}
	}

	trash, err := m.Deleted()
	if err != nil {
		c.problem(Unreadable, m.Dir(), "check the filesystem", "its trash cannot be listed: %v", err)
	}

	r.Trash = len(trash)
	return r, nil
}

func (c *Checker) problem(kind Kind, where, next, what string, args ...any) {
	c.Report(Problem{Kind: kind, Where: where, What: fmt.Sprintf(what, args...), Next: next})
}

const nextUnknown = "keep it; after a recovery: tarn recover rows"

// checkFile verifies one shard file, and counts it in the disk's report as intact, garbage or unknown, or reports it as
// damaged.
func (c *Checker) checkFile(ctx context.Context, m *tiering.Disk, f tiering.Entry, r *DiskReport) {
	name, err := topology.ParseShardFile(f.Name)
	if err != nil {
		r.Unknown++
		c.problem(Unknown, m.Dir(), "move the file elsewhere if you need it",
			"file %q among the shards does not belong to Tarn", f.Name)
		return
	}

	want, expected := c.expected[f.Name]
	switch {
	case c.State == nil || expected:
		if err := verifyFile(ctx, c.Keys, m, name, want.Shard); err != nil {
			c.problem(Damaged, m.Path(f.Name),
				"tarn server --dir DIR: scans and scrub replace it from other copies if there are any", "%v", err)
			return
		}
		r.Shards++
		r.Bytes += f.Size
	case c.State.Verdict(m.ID(), name) == topology.Trash:
		r.Garbage++
	default:
		r.Unknown++
		c.problem(Unknown, m.Path(f.Name), nextUnknown,
			"the newest state on this node does not know this file: "+
				"it was not committed when the node stopped, or its commit has not reached this node")
	}
}

// verifyFile verifies a file: first against size and hash in the catalog, if want has them, then
// with its own checksums.
func verifyFile(
	ctx context.Context, keys *crypt.Keyring, m *tiering.Disk, name topology.ShardFile, want topology.Shard,
) error {
	f, err := m.Open(name.String())
	if err != nil {
		return err
	}
	defer f.Close()

	if want.Hash != "" {
		if err := verifyHash(f, want); err != nil {
			return err
		}
	}

	if name.Parity >= 0 {
		return verifyParity(ctx, f)
	}

	r, err := shards.OpenReader(keys, name.ID, f, f.Size())
	if err != nil {
		return err
	}
	if got := r.Info().Segment; got != name.ID.String() {
		return fmt.Errorf("the file is segment %.40q under a wrong name", got)
	}

	return r.Verify(ctx)
}

func verifyHash(f *tiering.File, want topology.Shard) error {
	if f.Size() != want.Bytes {
		return fmt.Errorf("the file has %d bytes; the catalog says %d", f.Size(), want.Bytes)
	}
	got, err := hashOf(f)
	if err != nil {
		return err
	}
	if got != want.Hash {
		return fmt.Errorf("the file's hash is %s; the catalog says %s", got, want.Hash)
	}
	return nil
}

func hashOf(f *tiering.File) (string, error) {
	h := xxh3.New()
	if _, err := io.Copy(h, io.NewSectionReader(f, 0, f.Size())); err != nil {
		return "", err
	}
	sum := h.Sum128().Bytes()
	return hex.EncodeToString(sum[:]), nil
}

func verifyParity(ctx context.Context, f *tiering.File) error {
	s, slot, err := tiering.ReadStripe(f)
	if err != nil {
		return err
	}
	if err := s.VerifyShard(ctx, slot, f); err != nil {
		return errors.Join(errors.New("the parity file's content does not match its trailer"), err)
	}
	return nil
}

func sortedKeys(m map[string]Reference) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}
