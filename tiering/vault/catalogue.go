package vault

import (
	"archive/tar"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/tiering"
	"github.com/zeebo/xxh3"
)

// volumeCatalogue is a volume's file list, stored both at the end of the volume and in a separate JSON object.
type volumeCatalogue struct {
	Files json.RawMessage `json:"files"`
	Hash  string          `json:"hash"` // of Files, because a damaged name would hide an intact file
}

func hashOfBytes(b []byte) string { return tiering.HashText(xxh3.Hash128(b)) }

func encodeCatalogue(files []File) ([]byte, error) {
	text, err := json.Marshal(files)
	if err != nil {
		return nil, err
	}
	return json.Marshal(volumeCatalogue{text, hashOfBytes(text)})
}

// readCatalogue reads the file list that is stored beside a volume.
func (v *Vault) readCatalogue(volume string) (files []File, _ error) {
	text, err := v.Read(v.jsonOf(volume))
	if err != nil {
		return nil, err
	}
	var c volumeCatalogue
	if err := json.Unmarshal(text, &c); err != nil {
		return nil, err
	}
	if hashOfBytes(c.Files) != c.Hash {
		return nil, ErrWrongBytes
	}
	if err := json.Unmarshal(c.Files, &files); err != nil {
		return nil, err
	}
	for _, f := range files {
		if f.Offset < 0 || f.Size < 0 || f.Name == "" {
			return nil, fmt.Errorf("file %q has an invalid extent: %d bytes at offset %d", f.Name, f.Size, f.Offset)
		}
	}
	return files, nil
}

// filesOf lists the files in a volume, omitting those beyond the end of a truncated volume. With an error it may still
// return the first files.
func (v *Vault) filesOf(volume *volumeState) ([]File, error) {
	files, err := v.listVolume(volume.name)
	for i, f := range files {
		if isDamaged, isMarked := volume.marks[f.Offset]; isMarked {
			files[i].Damaged = isDamaged
		}
	}
	return files, err
}

func (v *Vault) listVolume(volume string) ([]File, error) {
	src, err := v.open(v.tarOf(volume))
	if IsUnreadable(err) { // opening an encrypted volume reads it
		if files, err := v.readCatalogue(volume); err == nil {
			return files, nil
		}
	}
	if err != nil {
		return nil, err
	}
	defer src.Close()

	files, err := v.readCatalogue(volume)
	if err != nil {
		files, err = scanTarHeaders(src)
	}
	return slices.DeleteFunc(files, func(f File) bool { return f.Size > src.Size()-f.Offset }), err
}

// scanTarHeaders recovers the file list of a volume without a catalogue from its tar headers, as far as they are
// readable. As in tar, the last of several entries with the same name and hash wins.
func scanTarHeaders(src Source) (files []File, _ error) {
	all := io.NewSectionReader(src, 0, src.Size())
	archive := tar.NewReader(all)
	for {
		head, err := archive.Next()
		if IsUnreadable(err) {
			return files, err
		}
		isTruncated := errors.Is(err, io.ErrUnexpectedEOF) && len(files) > 0
		if errors.Is(err, io.EOF) || isTruncated {
			return files, nil
		}
		if err != nil {
			return files, fmt.Errorf("the volume's tar headers cannot be read: %w", err)
		}
		at, err := all.Seek(0, io.SeekCurrent)
		if err != nil {
			return nil, err
		}
		hash, hasHash := strings.CutPrefix(head.PAXRecords[hashRecord], hashPrefix)
		if !hasHash { // only the catalogue has none
			continue
		}

		f := File{Name: head.Name, Offset: at, Size: head.Size, Hash: hash}
		if last := len(files) - 1; last >= 0 && files[last].Ref() == f.Ref() { // Volume.Add was retried
			files = files[:last]
		}
		files = append(files, f)
	}
}
