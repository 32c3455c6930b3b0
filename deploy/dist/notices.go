package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	ownModule = "github.com/tarnlake/tarn"

	noticesHead = `Third-party software in tarn and tarn-sqld

Each section names a Go module and its version, followed by its license and notice files. Tarn uses the modules
unmodified. "go mod download MODULE@VERSION" fetches the source code of a module.

The module go.duckdb.org/libduckdb is a build of DuckDB (https://github.com/duckdb/duckdb), which bundles the
following libraries. The module has no texts of their licenses. These texts are at the addresses below, and in the
directories "third_party" and "extension" of DuckDB's source code; provenance.json below names the commit.

  Apache Arrow ADBC, nanoarrow  Apache-2.0               https://github.com/apache/arrow-adbc
  Apache Parquet format         Apache-2.0               https://github.com/apache/parquet-format
  Apache Thrift                 Apache-2.0               https://github.com/apache/thrift
  Brotli                        MIT                      https://github.com/google/brotli
  concurrentqueue               BSD-2-Clause or BSL-1.0  https://github.com/cameron314/concurrentqueue
  cpp-httplib                   MIT                      https://github.com/yhirose/cpp-httplib
  fast_float                    MIT or Apache-2.0        https://github.com/fastfloat/fast_float
  FastPFor                      Apache-2.0               https://github.com/fast-pack/FastPFor
  fmt                           MIT                      https://github.com/fmtlib/fmt
  FSST                          MIT                      https://github.com/cwida/fsst
  HyperLogLog                   MIT and BSD-3-Clause     ` +
		`https://github.com/duckdb/duckdb/tree/main/third_party/hyperloglog
  ICU                           Unicode-3.0              https://github.com/unicode-org/icu
  jaro_winkler                  MIT                      https://github.com/rapidfuzz/jarowinkler-cpp
  jemalloc                      BSD-2-Clause             https://github.com/jemalloc/jemalloc
  LZ4                           BSD-2-Clause             https://github.com/lz4/lz4
  Mbed TLS                      Apache-2.0               https://github.com/Mbed-TLS/mbedtls
  miniz                         MIT                      https://github.com/richgel999/miniz
  PCG                           MIT or Apache-2.0        https://github.com/imneme/pcg-cpp
  pdqsort                       Zlib                     https://github.com/orlp/pdqsort
  RE2                           BSD-3-Clause             https://github.com/google/re2
  ska_sort                      BSL-1.0                  https://github.com/skarupke/ska_sort
  SkipList                      MIT                      https://github.com/paulross/skiplist
  Snappy                        BSD-3-Clause             https://github.com/google/snappy
  t-digest                      Apache-2.0               https://github.com/derrickburns/tdigest
  TPC-H dbgen, TPC-DS dsdgen    TPC EULA                 ` +
		`https://github.com/duckdb/duckdb/blob/main/extension/tpch/dbgen/LICENSE
  utf8proc                      MIT                      https://github.com/JuliaStrings/utf8proc
  vergesort                     MIT                      https://github.com/Morwenn/vergesort
  yyjson                        MIT                      https://github.com/ibireme/yyjson
  Zstandard                     BSD-3-Clause             https://github.com/facebook/zstd

THE TPC SOFTWARE IS AVAILABLE WITHOUT CHARGE FROM TPC.
`
)

var noticeName = regexp.MustCompile(`(?i)^((un)?licen[cs]e|copying|notice|patents)([-_.].*)?$|^provenance\.json$`)

// linkedPackage is a package as "go list" describes it.
type linkedPackage struct {
	Dir    string
	Root   string
	Module *struct{ Path, Version, Dir string } // nil in the standard library
}

// writeNotices writes the notice files of the third-party packages that the main packages in dirs link.
func writeNotices(w io.Writer, dirs []string) error {
	modules := map[string]map[string]string{} // module@version → name of a file → its path
	for _, dir := range dirs {
		packages, err := linkedPackages(dir)
		if err != nil {
			return err
		}
		for _, p := range packages {
			if err := addNotices(modules, p); err != nil {
				return err
			}
		}
	}

	text := bytes.NewBufferString(noticesHead)
	for _, module := range slices.Sorted(maps.Keys(modules)) {
		fmt.Fprintf(text, "\n%s\n%s\n%[1]s\n", strings.Repeat("=", 80), module)
		for _, name := range slices.Sorted(maps.Keys(modules[module])) {
			content, err := os.ReadFile(modules[module][name])
			if err != nil {
				return err
			}
			fmt.Fprintf(text, "\n--- %s\n\n%s\n", name, bytes.TrimSpace(content))
		}
	}
	_, err := text.WriteTo(w)
	return err
}

func linkedPackages(dir string) (packages []linkedPackage, err error) {
	cmd := exec.Command("go", "list", "-deps", "-json=Dir,Root,Module", ".")
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "CGO_ENABLED=1") // as for tarn-sqld
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list in %s: %w", dir, err)
	}
	for list := json.NewDecoder(bytes.NewReader(out)); list.More(); {
		var p linkedPackage
		if err := list.Decode(&p); err != nil {
			return nil, err
		}
		packages = append(packages, p)
	}
	return packages, nil
}

// addNotices adds the notice files in a package's directory, and in its parents within the module. It fails if there
// are none.
func addNotices(modules map[string]map[string]string, p linkedPackage) error {
	module := "Go: the runtime and the standard library"
	root := p.Root
	if p.Module != nil {
		module = p.Module.Path + "@" + p.Module.Version
		root = p.Module.Dir
	}
	if strings.HasPrefix(module, ownModule) {
		return nil
	}
	if modules[module] == nil {
		modules[module] = map[string]string{}
	}

	for dir := p.Dir; len(dir) >= len(root); dir = filepath.Dir(dir) {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return err
		}
		for _, e := range entries {
			path := filepath.Join(dir, e.Name())
			if !e.IsDir() && noticeName.MatchString(e.Name()) && filepath.Ext(path) != ".go" {
				modules[module][path[len(root)+1:]] = path
			}
		}
	}
	if len(modules[module]) == 0 {
		return fmt.Errorf("%s has no license file in %s", module, root)
	}
	return nil
}
