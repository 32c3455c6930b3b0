// Package purgetest searches files for a value, as an attacker with all keys would.
package purgetest

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"io"
	"path"
	"slices"

	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/test/kit/testshard"
)

// Find returns the sorted names of the files that have a marker: in their name, or in their content after decryption,
// decompression and decoding. keys may be nil.
func Find(files map[string][]byte, keys *crypt.Keyring, marker string) (found []string) {
	s := search{keys, [][]byte{[]byte(marker), []byte(hex.EncodeToString([]byte(marker)))}}
	for skip := range 3 {
		s.forms = append(s.forms, base64.StdEncoding.AppendEncode(nil, []byte(marker[skip:][:(len(marker)-skip)/3*3])))
	}
	for name, content := range testshard.WithRecords(files) {
		if s.has([]byte(name)) || s.has(content) {
			found = append(found, name)
		}
	}
	slices.Sort(found)
	return found
}

// OldParity returns the base names of the parity files whose stripe a catalog state lacks. They could give back a
// deleted segment, whereas other parity only gives back segments that Find has searched.
func OldParity(files map[string][]byte, view *catalog.State) (found []string) {
	for name := range testshard.WithRecords(files) {
		file, err := topology.ParseShardFile(path.Base(name))
		if _, isKnown := view.Topology.Locate(file.ID); err == nil && file.Parity >= 0 && !isKnown {
			found = append(found, file.String())
		}
	}
	return found
}

type search struct {
	keys  *crypt.Keyring
	forms [][]byte
}

func (s search) has(content []byte) bool {
	return slices.ContainsFunc(s.forms, func(form []byte) bool { return bytes.Contains(content, form) }) ||
		slices.ContainsFunc(s.parts(content), s.has)
}

// parts returns the next layer of a file.
func (s search) parts(content []byte) [][]byte {
	has := func(magic string) bool { return bytes.HasPrefix(content, []byte(magic)) }
	switch {
	case has("TARNENC") && s.keys != nil && len(content) > 32:
		plain, _ := s.keys.Decrypt(content, binary.BigEndian.Uint64(content[24:])) // nil if damaged
		return [][]byte{plain}
	case has("TARNCAT"):
		return [][]byte{decompress(content[8:])}
	case has("TARNMAN"):
		return pages(content)
	case has("TARNINC") && len(content) > 16:
		return batches(content[16:])
	case has("TARN\x01"):
		return [][]byte{rows(content)}
	case len(content) > 512 && string(content[257:262]) == "ustar":
		return members(content)
	}
	if at := bytes.Index(content, []byte("TARNCAT")); at > 0 { // the base of a checkpoint, in a page
		return [][]byte{content[at:]}
	}
	return nil
}

func decompress(content []byte) []byte {
	z, err := zstd.NewReader(bytes.NewReader(content), zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil
	}
	defer z.Close()
	text, _ := io.ReadAll(z) // the part before any damage
	return text
}

func pages(content []byte) (all [][]byte) {
	offset := func(i int) uint64 { return binary.LittleEndian.Uint64(content[8+8*i:]) }
	for i := 0; 24+8*i <= len(content) && uint64(16+8*i) < offset(0); i++ {
		from := offset(i)
		if to := offset(i + 1); from < to && from+8 < to && to <= uint64(len(content)) {
			page, _ := s2.Decode(nil, content[from+8:to]) // nil if damaged
			all = append(all, page)
		}
	}
	return all
}

func batches(content []byte) (all [][]byte) {
	_ = manifest.Decode(content, func(c *manifest.Codec) { // the part before any damage
		c.Strings(new([]string))
		for i := range manifest.Slice(c, &all) {
			c.Bytes(&all[i])
			all[i], _ = s2.Decode(nil, all[i])
		}
	})
	return all
}

func rows(content []byte) (text []byte) {
	r, err := format.Open(bytes.NewReader(content), int64(len(content)))
	for block := 0; err == nil && block < r.Blocks(); block++ {
		for _, f := range r.Schema().Fields {
			// none if damaged
			columns, _ := r.ReadBlock(context.Background(), memory.DefaultAllocator, block, []int32{f.ID})
			for _, c := range columns {
				for i := range c.Len() {
					text = append(append(text, ' '), c.ValueStr(i)...)
				}
			}
		}
	}
	return text
}

func members(content []byte) (all [][]byte) {
	archive := tar.NewReader(bytes.NewReader(content))
	for _, err := archive.Next(); err == nil; _, err = archive.Next() {
		member, _ := io.ReadAll(archive) // the part before any damage
		all = append(all, member)
	}
	return all
}
