package crypt

import (
	"io"
	"os"
	"path/filepath"
	"strings"
)

// RingFolder has the key ring in a node directory, on a disk and in a vault.
const RingFolder = "keys"

// ReadRing decodes the file of a key ring.
func ReadRing(file io.ReaderAt) (Ring, error) {
	const maxBytes = 16 << 20
	text, err := io.ReadAll(io.NewSectionReader(file, 0, maxBytes))
	if err != nil {
		return Ring{}, err
	}
	return DecodeRing(text)
}

// RingAbove returns the newest key ring with a lake key in the directories above a file, which has an absolute path; or
// the zero value. It finds the rings of node directories, disks and vaults.
func RingAbove(path string, id KeyID) (newest Ring) {
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		folder := filepath.Join(filepath.Dir(path), RingFolder)
		entries, _ := os.ReadDir(folder) // most directories have no such folder
		for _, e := range entries {
			if !e.Type().IsRegular() || !strings.HasPrefix(e.Name(), "ring") {
				continue
			}
			ring, err := readRingFile(filepath.Join(folder, e.Name()))
			if err == nil && ring.Has(id) && ring.Revision > newest.Revision {
				newest = ring
			}
		}
	}
	return newest
}

func readRingFile(path string) (Ring, error) {
	f, err := os.Open(path)
	if err != nil {
		return Ring{}, err
	}
	defer f.Close()
	return ReadRing(f)
}
