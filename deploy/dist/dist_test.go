package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestConvertHelp(t *testing.T) {
	roff, subcommands := convertHelp("tarn-mount", `Mount tables.
.status is a JSON file.

Usage:
  tarn mount DIR

Examples:
  tarn mount ./mnt \
    --addr 'n1'

Commands:
  list  List the mounts

Flags:
  -h, --help   help for mount
`)
	want := `.SH SYNOPSIS
.nf
  tarn mount DIR
.fi
.SH DESCRIPTION
Mount tables.
\&.status is a JSON file.
.SH COMMANDS
.TP
.BR tarn\-mount\-list (1)
List the mounts
.SH OPTIONS
.TP
\fB\-h, \-\-help\fR
help for mount
.SH EXAMPLES
.nf
  tarn mount ./mnt \e
    \-\-addr \(aqn1\(aq
.fi
`
	if roff != want {
		t.Errorf("got:\n%s\nwant:\n%s", roff, want)
	}
	if !slices.Equal(subcommands, []subcommand{{"list", "List the mounts"}}) {
		t.Errorf("subcommands: %v", subcommands)
	}
}

// TestNotices fails if a dependency of tarn has no license file.
func TestNotices(t *testing.T) {
	var notices strings.Builder
	if err := writeNotices(&notices, []string{"../../cmd/tarn"}); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{
		"\ngithub.com/hashicorp/raft@v": true, "Mozilla Public License": true, "The Go Authors": true,
		"https://github.com/google/re2": true,  // bundled in DuckDB
		"--- internal/snapref/LICENSE":  true,  // of a package within klauspost/compress
		"pgregory.net/rapid":            false, // only tests link it
		ownModule:                       false,
	} {
		if strings.Contains(notices.String(), text) != want {
			t.Errorf("the notices contain %q: %v; want %v", text, !want, want)
		}
	}
}

func TestModuleWithoutLicense(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "license.go"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	p := linkedPackage{Dir: dir, Module: &struct{ Path, Version, Dir string }{"example.org/m", "v1.0.0", dir}}
	err := addNotices(map[string]map[string]string{}, p)
	if err == nil || !strings.Contains(err.Error(), "example.org/m@v1.0.0") {
		t.Errorf("got %v; want an error that names the module", err)
	}
}
