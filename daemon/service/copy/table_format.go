package copy

import (
	"iter"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/source"
)

// tableFinder rejects the objects of Delta, Hudi and Iceberg tables. A page of a listing shows the logs of the folders
// that it contains whole. Only the few folders that extend beyond the page cost further requests.
type tableFinder struct {
	*transfer
	probed map[string]bool
}

// check examines the matching objects of a page, which was listed after a key.
func (f tableFinder) check(page []object, after string) error {
	folders := map[string]bool{}
	for _, o := range page {
		if !f.selects(o) {
			continue
		}
		for folder := range foldersOf(o.key) {
			folders[folder] = true
		}
	}
	if err := f.checkNoLog(page, folders); err != nil {
		return err
	}

	edges := []string{strings.TrimSuffix(f.prefix(), "/"), after}
	if len(page) == pageObjects {
		edges = append(edges, page[len(page)-1].key)
	}
	for _, edge := range edges {
		for folder := range foldersOf(edge) {
			if !folders[folder] || f.probed[folder] {
				continue
			}
			if err := f.probe(folder); err != nil {
				return err
			}
			f.probed[folder] = true
		}
	}
	return nil
}

// probe lists the possible logs of a folder.
func (f tableFinder) probe(folder string) error {
	for _, format := range source.TableFormats {
		prefix := folder + format.LogDir + "/"
		log, err := f.list(prefix, "")
		if fault.IsCode(err, fault.PermissionDenied) && !strings.HasPrefix(prefix, f.prefix()) {
			continue // a remote's key is often limited to the prefix
		}
		if err != nil {
			return err
		}
		if err := f.checkNoLog(log, map[string]bool{folder: true}); err != nil {
			return err
		}
	}
	return nil
}

// checkNoLog fails if an object is in the log of one of the folders.
func (f tableFinder) checkNoLog(objects []object, folders map[string]bool) error {
	for _, o := range objects {
		for folder := range foldersOf(o.key) {
			dir, name, isDir := strings.Cut(o.key[len(folder):], "/")
			for _, format := range source.TableFormats {
				if isDir && dir == format.LogDir && folders[folder] && format.IsLogFile(name) {
					return format.Refuse(strings.TrimSuffix(f.urlOf(folder), "/"))
				}
			}
		}
	}
	return nil
}

// foldersOf yields "", "a/" and "a/b/" for the key a/b/c.
func foldersOf(key string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for end := 0; end <= len(key); end++ {
			isFolder := end == 0 || key[end-1] == '/'
			if isFolder && !yield(key[:end]) {
				return
			}
		}
	}
}
