// Package testshard finds, reads, damages and removes the shards of a disk, whether they are files or records in packs.
//
//	disk := testshard.Mount(t, dir)
//	for _, name := range testshard.Names(t, disk) {
//		testshard.Flip(t, disk, name, 100)
//	}
package testshard

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/tiering"
)

// Mount opens the disk in a directory. Its node may be running; the result then does not see the later changes of
// packs.
func Mount(t testing.TB, dir string) *tiering.Disk {
	t.Helper()
	cluster, err := tiering.ClusterOf(tiering.OSFS{}, dir)
	kit.NoError(t, err)
	disk, err := tiering.Mount(tiering.OSFS{}, dir, cluster)
	kit.NoError(t, err)
	return disk
}

// Names returns the sorted names of a disk's shards.
func Names(t testing.TB, disk *tiering.Disk) (names []string) {
	t.Helper()
	entries, err := disk.Inventory()
	kit.NoError(t, err)
	for _, e := range entries {
		names = append(names, e.Name)
	}
	return names
}

// Segments is Names without the parity shards.
func Segments(t testing.TB, disk *tiering.Disk) (names []string) {
	t.Helper()
	for _, name := range Names(t, disk) {
		if strings.HasSuffix(name, ".seg") {
			names = append(names, name)
		}
	}
	return names
}

// Read returns the content of a shard, or nil if it cannot be read.
func Read(disk *tiering.Disk, name string) []byte {
	f, err := disk.Open(name)
	if err != nil {
		return nil
	}
	defer f.Close()
	content, err := io.ReadAll(io.NewSectionReader(f, 0, f.Size()))
	if err != nil {
		return nil
	}
	return content
}

// Overwrite replaces the first bytes of a shard, unknown to its disk.
func Overwrite(t testing.TB, disk *tiering.Disk, name string, content []byte) {
	t.Helper()
	at, err := disk.Locate(name)
	kit.NoError(t, err)
	if int64(len(content)) > at.Size {
		t.Fatalf("%d bytes do not fit into %s, which has %d", len(content), name, at.Size)
	}

	kit.NoError(t, os.Chmod(at.Path, 0o600)) // shards are read-only
	f, err := os.OpenFile(at.Path, os.O_WRONLY, 0)
	kit.NoError(t, err)
	defer f.Close()
	_, err = f.WriteAt(content, at.Offset)
	kit.NoError(t, err)
}

// Flip inverts a bit of the byte at an offset of a shard.
func Flip(t testing.TB, disk *tiering.Disk, name string, offset int) {
	t.Helper()
	content := Read(disk, name)
	if offset >= len(content) {
		t.Fatalf("%s has no byte %d", disk.Path(name), offset)
	}
	content[offset] ^= 1
	Overwrite(t, disk, name, content)
}

// Remove deletes a shard for good, unknown to the catalog. While the node runs, disk must be the node's own.
func Remove(t testing.TB, disk *tiering.Disk, name string) {
	t.Helper()
	const unusedIndex = math.MaxUint64
	kit.NoError(t, disk.Trash(name, unusedIndex))
	kit.NoError(t, disk.EmptyTrash(func(index uint64) bool { return index == unusedIndex }))
}

// WithRecords returns files by path, and each record in a pack among them as "PACK/OFFSET/NAME". It carves them out by
// their magic number, as a forensic tool would, and so also finds deleted and torn ones.
func WithRecords(files map[string][]byte) map[string][]byte {
	const magic, nameOffset, tagBytes = "TPK\x01", 17, 16
	all := maps.Clone(files)
	for path, pack := range files {
		if !strings.Contains(path, ".pack") {
			continue
		}
		for at := 0; at+nameOffset <= len(pack); at++ {
			b := pack[at:]
			if !bytes.HasPrefix(b, []byte(magic)) {
				continue
			}
			nameEnd := nameOffset + int(b[nameOffset-1])
			if nameEnd+tagBytes > len(b) {
				continue
			}
			content := b[nameEnd+tagBytes:]
			size := min(len(content), int(binary.LittleEndian.Uint32(b[len(magic):])))
			all[fmt.Sprintf("%s/%d/%s", path, at, b[nameOffset:nameEnd])] = content[:size]
		}
	}
	return all
}
