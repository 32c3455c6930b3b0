package keystore

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/tiering"
)

// Folder has the key ring in a node directory, on a disk and in a vault.
const Folder = "keys"

// Dir is a node directory or the directory of a disk.
type Dir struct {
	FS   tiering.FS
	Path string
}

// In returns a directory of the operating system.
func In(path string) Dir { return Dir{tiering.Host, path} }

// File returns the path of the directory's key ring.
func (d Dir) File() string { return filepath.Join(d.Path, Folder, "ring.json") }

const maxRingBytes = 16 << 20

// Read returns the directory's key ring, or the zero value if it has none.
func (d Dir) Read() (crypt.Ring, error) { return readRing(d.FS, d.File()) }

func readRing(on tiering.FS, path string) (crypt.Ring, error) {
	f, err := on.Open(path)
	if tiering.IsNotExist(err) {
		return crypt.Ring{}, nil
	}
	if err != nil {
		return crypt.Ring{}, err
	}
	defer f.Close()

	text, err := io.ReadAll(io.NewSectionReader(f, 0, maxRingBytes))
	if err != nil {
		return crypt.Ring{}, err
	}
	ring, err := crypt.DecodeRing(text)
	if err != nil {
		return ring, fmt.Errorf("%s: %w", path, err)
	}
	return ring, nil
}

// Write replaces the directory's key ring durably.
func (d Dir) Write(ring crypt.Ring) error { return tiering.ReplaceFile(d.FS, d.File(), ring.Encode()) }

// RingsIn returns a cluster's key rings in some directories, newest first, and the errors of unreadable rings.
func RingsIn(cluster string, dirs ...Dir) (rings []crypt.Ring, damage error) {
	for _, d := range dirs {
		ring, err := d.Read()
		damage = errors.Join(damage, err)
		if ring.Cluster == cluster {
			rings = append(rings, ring)
		}
	}
	slices.SortStableFunc(rings, newestFirst)
	return rings, damage
}

func newestFirst(a, b crypt.Ring) int { return cmp.Compare(b.Revision, a.Revision) }

// RingAbove returns the newest key ring with a lake key in the directories above a file, which has an absolute path; or
// the zero value. It finds the rings of node directories, disks and vaults.
func RingAbove(path string, id crypt.KeyID) (newest crypt.Ring) {
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		folder := filepath.Join(filepath.Dir(path), Folder)
		entries, _ := os.ReadDir(folder) // most directories have no such folder
		for _, e := range entries {
			if !e.Type().IsRegular() || !strings.HasPrefix(e.Name(), "ring") {
				continue
			}
			ring, err := readRing(tiering.Host, filepath.Join(folder, e.Name()))
			if err == nil && ring.Has(id) && ring.Revision > newest.Revision {
				newest = ring
			}
		}
	}
	return newest
}
