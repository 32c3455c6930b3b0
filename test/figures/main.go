// Figures prints the size of the repository at some commits, in a column for each:
//
//	go run ./test/figures v1.0.0-rc.1 HEAD
//
// Code is measured in Go's tokens, so that neither wrapping nor longer names or comments count as growth.
package main

import (
	"archive/tar"
	"bytes"
	"fmt"
	"go/scanner"
	"go/token"
	"io"
	"log"
	"maps"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/tarnlake/tarn/test/lint"
)

func main() {
	log.SetFlags(0)
	commits := os.Args[1:]
	var columns []figures
	rows := figures{}
	for _, commit := range commits {
		column, err := measure(commit)
		if err != nil {
			log.Fatalf("reading commit %s: %v", commit, err)
		}
		columns = append(columns, column)
		maps.Copy(rows, column)
	}

	out := tabwriter.NewWriter(os.Stdout, 0, 0, 3, ' ', 0)
	defer out.Flush()
	fmt.Fprintln(out, "\t"+strings.Join(commits, "\t"))
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		fmt.Fprint(out, name)
		for _, column := range columns {
			fmt.Fprint(out, "\t", column[name])
		}
		fmt.Fprintln(out)
	}
}

// figures has the counts of one commit, by the name of their row.
type figures map[string]int

func measure(commit string) (figures, error) {
	git := exec.Command("git", "archive", commit)
	git.Stderr = os.Stderr
	archive, err := git.Output()
	if err != nil {
		return nil, err
	}

	f := figures{}
	files := tar.NewReader(bytes.NewReader(archive))
	for {
		header, err := files.Next()
		if err == io.EOF {
			return f, nil
		}
		if err != nil {
			return nil, err
		}
		content, err := io.ReadAll(files)
		if err != nil {
			return nil, err
		}
		f.add(header.Name, string(content))
	}
}

// add counts a file, or a folder, whose name ends with a slash.
func (f figures) add(name, content string) {
	folder, isFolder := strings.CutSuffix(name, "/")
	switch {
	case strings.HasPrefix(name, "."):
	case isFolder && path.Dir(folder) == ".":
		f["folders in the root"]++
	case isFolder && path.Dir(folder) == "daemon":
		f["folders in daemon"]++
	case name == "Makefile" || path.Ext(name) == ".mk":
		f["lines of Makefiles"] += strings.Count(content, "\n")
	case path.Ext(name) == ".sh":
		f["lines of shell scripts"] += strings.Count(content, "\n")
	case path.Ext(name) == ".md":
		f["words of documentation"] += len(strings.Fields(content))
	case path.Ext(name) == ".go" && !lint.IsGenerated(content):
		f.addSource(name, content)
	}
}

func (f figures) addSource(name, source string) {
	top, _, _ := strings.Cut(name, "/")
	tokens := countTokens(source)
	kind := "tests"
	if top != "test" && !strings.HasSuffix(name, "_test.go") {
		kind = "code"
		f["tokens of code in "+top] += tokens
	}
	f["tokens of "+kind] += tokens
	f["lines of "+kind] += strings.Count(source, "\n")
	f["long lines of "+kind] += len(lint.LongLines(source))
}

// countTokens omits comments, and also commas and semicolons, which depend on line breaks.
func countTokens(source string) int {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), []byte(source), nil, 0)
	count := 0
	for {
		_, kind, _ := s.Scan()
		if kind == token.EOF {
			return count
		}
		if kind != token.COMMA && kind != token.SEMICOLON {
			count++
		}
	}
}
