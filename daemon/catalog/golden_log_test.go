package catalog

import (
	"cmp"
	"encoding/base64"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/statehash"
	"github.com/tarnlake/tarn/test/kit"
)

// Nodes of two releases apply the same Raft log during an upgrade, so the effect of a command must never change. These
// tests pin it. See docs/internals/formats.md#the-golden-log.

var update = flag.Bool("update", false, "rewrite the expectations of the tests that -run selects")

const goldenLogAdvice = "A node with this build would diverge from a node with the last release. " +
	"See docs/internals/formats.md#the-golden-log. Only if no release has the old behaviour: " +
	"go test ./daemon/catalog -run TestGoldenLog -update"

func readLines(path string) []string {
	return strings.Split(strings.TrimSpace(string(kit.Must(os.ReadFile(path)))), "\n")
}

// pinnedLines returns the lines of a file. With -update, it first replaces them.
func pinnedLines(t *testing.T, path string, current []string) []string {
	if *update {
		kit.NoError(t, os.WriteFile(path, []byte(strings.Join(current, "\n")+"\n"), 0o644))
	}
	return readLines(path)
}

// logReplay applies the lines of the golden log.
type logReplay struct {
	s         *State
	hasEffect map[string]bool // by kind: a command was accepted, and has changed more than the index and the time
}

// step returns the result of a line: "# NAME", which begins an empty catalog, "snapshot BASE64", or "INDEX COMMAND".
func (r *logReplay) step(line string) (string, error) {
	first, rest, _ := strings.Cut(line, " ")
	switch first {
	case "#":
		r.s = NewState()
		return line, nil
	case "snapshot":
		return r.install(rest)
	}
	index, err := strconv.ParseUint(first, 10, 64)
	if err != nil {
		return "", err
	}
	return r.apply(index, rest)
}

// install replaces the state, as a recovery does. No command can produce a recovered state.
func (r *logReplay) install(snapshot string) (_ string, err error) {
	r.s, err = DecodeState(base64.NewDecoder(base64.StdEncoding, strings.NewReader(snapshot)))
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("snapshot %016x", uint64(r.s.Hash(nil))), nil
}

func (r *logReplay) apply(index uint64, body string) (string, error) {
	cmd, err := DecodeCommand(SealCommand([]byte(body)))
	if err != nil {
		return "", err
	}

	before := r.s
	var result Result
	r.s, result = before.Apply(cmd, index)
	hash := r.s.Hash(nil)
	outcome := "ok"
	if result.Err != nil {
		outcome = string(result.Err.Code)
	} else if !r.hasEffect[cmd.Name()] {
		r.hasEffect[cmd.Name()] = hash != hashAfterTick(before, cmd, index)
	}
	return fmt.Sprintf("%d %s %s %016x", index, cmd.Name(), outcome, uint64(hash)), nil
}

// hashAfterTick returns the hash after a command, if its change did nothing.
func hashAfterTick(s *State, cmd Command, index uint64) statehash.Hash {
	cmd.Change = &AdvanceClock{}
	next, _ := s.Apply(cmd, index)
	return next.Hash(nil)
}

// TestGoldenLog compares the outcome of each entry, and the hash of the state after it.
func TestGoldenLog(t *testing.T) {
	const path = "testdata/golden_log/commands.txt"
	replay := logReplay{hasEffect: map[string]bool{}}
	var got []string
	for i, line := range readLines(path) {
		result, err := replay.step(line)
		if err != nil {
			t.Fatalf("%s:%d: %v", path, i+1, err)
		}
		got = append(got, result)
	}

	haveNoEffect := []string{"advance_clock", "expedite"}
	for name := range changeTypes {
		if !replay.hasEffect[name] && !slices.Contains(haveNoEffect, name) {
			t.Errorf("no command %s changes the state in %s; append one, and run this test with -update", name, path)
		}
	}

	want := pinnedLines(t, "testdata/golden_log/results.txt", got)
	var differences []string
	hasDiverged := false // the later hashes of that catalog differ too
	for i := range min(len(got), len(want)) {
		hasDiverged = hasDiverged && !strings.HasPrefix(got[i], "#")
		if got[i] != want[i] && !hasDiverged {
			hasDiverged = true
			differences = append(differences, fmt.Sprintf("%s:%d: got %s; want %s", path, i+1, got[i], want[i]))
		}
	}
	if len(differences) > 0 {
		first := strings.Join(differences[:min(len(differences), 20)], "\n")
		t.Errorf("commands have another effect in %d catalogs:\n%s\n%s", len(differences), first, goldenLogAdvice)
	}
	if len(got) != len(want) {
		t.Errorf("%s has %d lines, but there are %d results; run this test with -update", path, len(got), len(want))
	}
}

// TestGoldenLogOnAnotherReplica replays the log on a replica that spills after each entry, and often restarts.
func TestGoldenLogOnAnotherReplica(t *testing.T) {
	want := readLines("testdata/golden_log/results.txt")
	replay := logReplay{hasEffect: map[string]bool{}}
	restartEvery := kit.Size(7, 1)
	for i, line := range readLines("testdata/golden_log/commands.txt") {
		if got := kit.Must(replay.step(line)); got != want[i] {
			t.Fatalf("line %d: got %s; want %s", i+1, got, want[i])
		}
		replay.s = replay.s.Spill(manifest.Offline(nil), 0)
		if i%restartEvery == 0 {
			replay.s = reencoded(t, replay.s)
		}
	}
}

// TestGoldenLogConstants pins the limits and periods, because a short log reaches few of them.
func TestGoldenLogConstants(t *testing.T) {
	var current []string
	for _, dir := range []string{"audit", "legal", "rights", "subjects", "tablekind"} {
		current = append(current, packageConstants(dir, dir)...)
	}
	for _, dir := range sharedConstantDirs {
		current = append(current, packageConstants(dir, "catalog")...)
	}
	slices.Sort(current)

	for _, line := range pinnedLines(t, "testdata/golden_log/constants.txt", current) {
		if !slices.Contains(current, line) {
			t.Errorf("%s has changed. Run this test with -update if it has only a new name, or if Apply does not use "+
				"it. Otherwise: %s", line, goldenLogAdvice)
		}
	}
}

// sharedConstantDirs are the packages whose constants are pinned as "catalog.name", so that they can move between them.
var sharedConstantDirs = []string{
	".", "base", "protocols", "topology", "epochs", "tasks", "attempts", "external", "vaults", "namespace",
	"sequences", "tablerules", "mvcc", "tabledef", "purges", "retention",
}

// pinnedNames has the names under which renamed constants are pinned.
var pinnedNames = map[string]string{"MaxKeyBytes": "maxKeyBytes", "TxnWindow": "txnWindow"}

func packageConstants(dir, prefix string) (lines []string) {
	for _, path := range kit.Must(filepath.Glob(filepath.Join(dir, "*.go"))) {
		if !strings.HasSuffix(path, "_test.go") {
			lines = append(lines, numericConstants(path, prefix)...)
		}
	}
	return lines
}

var numericValue = regexp.MustCompile(`^(tuning\.Period\()?(\d[\d_]*|time\.[A-Z]\w+| \* | << )+\)?$`)

// numericConstants returns the numbers and durations that a source file declares, as in "audit.maxText = 2 << 10".
func numericConstants(path, prefix string) (lines []string) {
	file := kit.Must(parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution))
	for node := range ast.Preorder(file) {
		spec, isDeclaration := node.(*ast.ValueSpec)
		if !isDeclaration {
			continue
		}
		for i, value := range spec.Values {
			if text := types.ExprString(value); numericValue.MatchString(text) {
				name := spec.Names[i].Name
				lines = append(lines, fmt.Sprintf("%s.%s = %s", prefix, cmp.Or(pinnedNames[name], name), text))
			}
		}
	}
	return lines
}
