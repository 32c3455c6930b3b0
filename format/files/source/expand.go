package source

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
)

// Expand returns the files that match the patterns, in order and without duplicates. A pattern is a file, "-"
// for standard input, a directory, or a glob. A directory stands for all files below it, except those without
// data, such as _SUCCESS, README, LICENSE and *.md. The files of a directory or a glob are sorted by path,
// and names that begin with a dot are left out. A pattern without a match is an error, and so is a file of a table
// with one of the TableFormats.
func Expand(patterns []string) ([]string, error) {
	var files []string
	seen := map[string]bool{}
	plain := plainDirs{}
	realDirs := resolvedDirs{}
	for _, pattern := range patterns {
		found, err := expandOne(pattern)
		if err != nil {
			return nil, err
		}
		for _, f := range found {
			if err := plain.checkFile(f); err != nil {
				return nil, err
			}
			if entry := realDirs.entryOf(f); !seen[entry] {
				files = append(files, f)
				seen[entry] = true
			}
		}
	}
	return files, nil
}

// resolvedDirs has the paths of directories without symbolic links.
type resolvedDirs map[string]string

// entryOf returns the same path for a file in a directory and in a link to that directory. Links to files stay apart,
// because stores such as git-annex link all equal files to one.
func (dirs resolvedDirs) entryOf(path string) string {
	dir, name := filepath.Split(path)
	if _, isKnown := dirs[dir]; !isKnown {
		dirs[dir] = dir
		if target, err := filepath.EvalSymlinks(dir); err == nil && dir != "" {
			dirs[dir] = target + string(filepath.Separator)
		}
	}
	return dirs[dir] + name
}

func expandOne(pattern string) ([]string, error) {
	if pattern == "-" {
		return []string{"-"}, nil
	}
	if info, err := os.Stat(pattern); err == nil {
		if info.IsDir() {
			return dataFilesBelow(pattern)
		}
		return []string{pattern}, nil // even if its name contains [ or *
	}

	if strings.HasPrefix(pattern, "s3://") {
		return nil, fault.Errorf(fault.BadInput, "%s: no such file", pattern).
			WithHint("name the metadata.json of an Iceberg table; load other objects with SQL: COPY TABLE FROM 'URL'")
	}

	matches, err := filepath.Glob(pattern)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "pattern %q: %w", pattern, err)
	}
	var files []string
	for _, m := range matches {
		if isHiddenName(m) && !isHiddenName(pattern) {
			continue
		}
		if _, err := os.Stat(m); err != nil { // a broken symbolic link, which would match itself again
			return nil, fault.Errorf(fault.BadInput, "%w", err)
		}
		found, err := expandOne(m)
		if err != nil {
			return nil, err
		}
		files = append(files, found...)
	}
	if len(files) == 0 {
		return nil, fault.Errorf(fault.BadInput, "%s: no such file", pattern).
			WithHint("check the path; a quoted pattern such as 'data/*.csv' is expanded by tarn")
	}
	return files, nil
}

func dataFilesBelow(dir string) ([]string, error) {
	if err := checkNoTableLog(filepath.Clean(dir)); err != nil { // also if the table has no data files
		return nil, err
	}
	var files []string
	root := dir + string(filepath.Separator) // so that a link to a directory is followed
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case path != root && IsAuxiliary(path) && d.IsDir():
			return fs.SkipDir
		case isFile(path, d) && !IsAuxiliary(path):
			files = append(files, path)
		}
		return nil
	})
	if err != nil {
		return nil, fault.Errorf(fault.BadInput, "%s: %w", dir, err)
	}
	if len(files) == 0 {
		return nil, fault.Errorf(fault.BadInput, "%s: no files in this directory", dir)
	}
	return files, nil
}

// isFile follows symbolic links to files, but not to directories, because these links may form a cycle.
func isFile(path string, d fs.DirEntry) bool {
	if d.Type()&fs.ModeSymlink == 0 {
		return d.Type().IsRegular()
	}
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// IsAuxiliary reports whether the load of a directory skips a file or directory, because it is hidden, has no data, or
// is still being written.
func IsAuxiliary(path string) bool {
	return path != "" && (isHiddenName(path) || isMetadataName(path) || isUnfinishedName(path))
}

// unfinishedExtensions are what browsers, SFTP clients, rclone and Hadoop add to a name until the file is complete.
var unfinishedExtensions = []string{".part", ".partial", ".filepart", ".crdownload", ".tmp", "._copying_"}

// isUnfinishedName reports whether a name is like a.csv.part, or like rclone's a.csv.0f3a9c1b.partial. Such a file
// would load a second time under its final name.
func isUnfinishedName(path string) bool {
	extension := filepath.Ext(path)
	if !slices.Contains(unfinishedExtensions, strings.ToLower(extension)) {
		return false
	}
	final := strings.TrimSuffix(path, extension)
	return formatByName(final) != "" || formatByName(strings.TrimSuffix(final, filepath.Ext(final))) != ""
}

var metadataNames = []string{"README", "LICENSE", "LICENCE", "COPYING", "NOTICE", "CHANGELOG", "MD5SUMS", "SHA256SUMS"}

// isMetadataName reports whether a file name denotes metadata that a directory load skips, such as _SUCCESS,
// _temporary, README or LICENSE.
func isMetadataName(path string) bool {
	name := strings.ToUpper(filepath.Base(path))
	if strings.HasPrefix(name, "_") || strings.HasSuffix(name, ".MD") {
		return true
	}
	return slices.Contains(metadataNames, strings.TrimSuffix(name, ".TXT"))
}

func isHiddenName(path string) bool { return strings.HasPrefix(filepath.Base(path), ".") }
