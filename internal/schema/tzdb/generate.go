//go:build ignore

// Generate writes zones.bin from a directory of TZif files, which must be compiled without backzone. The data is in the
// public domain. DuckDB names its release in extension/icu/datetime/generated/tz_data.cpp; DuckDB 2.0.1 has 2026f:
//
//	pip install --target DIR tzdata==2026.6
//	go run generate.go DIR/tzdata/zoneinfo
package main

import (
	"bytes"
	"fmt"
	"io/fs"
	"log"
	"os"
	"slices"
	"time"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: go run generate.go ZONEINFO")
	}
	database, err := pack(os.DirFS(os.Args[1]))
	if err == nil {
		err = os.WriteFile("zones.bin", database, 0o644)
	}
	if err != nil {
		log.Fatal(err)
	}
}

// pack returns the index and the TZif files in dir. Equal files are stored once.
func pack(dir fs.FS) ([]byte, error) {
	var index, files []byte
	err := fs.WalkDir(dir, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		file, err := fs.ReadFile(dir, name)
		if err != nil || !bytes.HasPrefix(file, []byte("TZif")) {
			return err
		}

		start := bytes.Index(files, file)
		if start < 0 {
			start = len(files)
			files = append(files, file...)
		}
		index = fmt.Appendf(index, "%s %d %d\n", name, start, start+len(file))
		_, err = time.LoadLocationFromTZData(name, file)
		return err
	})
	return slices.Concat(index, []byte("\n"), files), err
}
