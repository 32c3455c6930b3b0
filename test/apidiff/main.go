// Apidiff fails if Tarn's public Go packages have changed incompatibly since a release. "make lint" runs it in this
// folder. Each release adds its baseline:
//
//	go run . -release 1.1.0
//
// A baseline is the packages' export data, so the check needs neither the history nor the network.
package main

import (
	"cmp"
	"compress/gzip"
	"errors"
	"flag"
	"fmt"
	"go/token"
	"go/types"
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/gcexportdata"
	"golang.org/x/tools/go/packages"
)

// public has the packages of docs/compatibility.md.
var public = []string{
	"./client", "./client/admin", "./client/tarntest",
	"./api/credential", "./api/expr", "./api/fault", "./api/schema", "./api/wire",
}

// The types of one public package are aliases, which apidiff does not follow. So their definitions are compared too.
const (
	aliasesPath     = "github.com/tarnlake/tarn/api/schema"
	definitionsPath = "github.com/tarnlake/tarn/internal/schema"
)

const (
	repository     = "../.."
	baselineFolder = "testdata"
	baselineSuffix = ".api.gz"

	// withdrawnSuffix ends the file with the names of a baseline that are no longer public, one on each line.
	withdrawnSuffix = ".withdrawn.txt"
)

func main() {
	release := flag.String("release", "", "add the baseline of a `VERSION`")
	flag.Parse()
	log.SetFlags(0)
	if err := run(*release); err != nil {
		log.Fatal(err)
	}
}

func run(release string) error {
	fset := token.NewFileSet()
	current, err := load(fset)
	if err != nil {
		return err
	}
	if release != "" {
		return writeBaseline(filepath.Join(baselineFolder, release+baselineSuffix), fset, current)
	}

	baselines, _ := filepath.Glob(filepath.Join(baselineFolder, "*"+baselineSuffix)) // the pattern is valid
	if len(baselines) == 0 {
		return errors.New("there is no baseline; run this program in test/apidiff")
	}
	for _, path := range baselines {
		released, err := readBaseline(path)
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		withdrawn, err := os.ReadFile(strings.TrimSuffix(path, baselineSuffix) + withdrawnSuffix)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		changes := slices.DeleteFunc(incompatibleChanges(released, current), func(change string) bool {
			return slices.Contains(strings.Fields(string(withdrawn)), subject(change))
		})
		if len(changes) > 0 {
			return fmt.Errorf("the Go API is incompatible with %s; see docs/compatibility.md:\n  %s",
				strings.TrimSuffix(filepath.Base(path), baselineSuffix), strings.Join(changes, "\n  "))
		}
	}
	return nil
}

// load returns the public packages, from the compiler's export data in the build cache.
func load(fset *token.FileSet) (all []*types.Package, _ error) {
	config := &packages.Config{Mode: packages.NeedName | packages.NeedTypes, Dir: repository, Fset: fset}
	loaded, err := packages.Load(config, append(public, definitionsPath)...)
	if err != nil {
		return nil, err
	}
	if packages.PrintErrors(loaded) > 0 {
		return nil, errors.New("the public packages do not compile")
	}
	for _, p := range loaded {
		all = append(all, p.Types)
	}
	return all, nil
}

// writeBaseline never replaces a file.
func writeBaseline(path string, fset *token.FileSet, all []*types.Package) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	compressed := gzip.NewWriter(file)
	return errors.Join(gcexportdata.WriteBundle(compressed, fset, all), compressed.Close(), file.Close())
}

func readBaseline(path string) ([]*types.Package, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content, err := gzip.NewReader(file)
	if err != nil {
		return nil, err
	}
	all, err := gcexportdata.ReadBundle(content, token.NewFileSet(), map[string]*types.Package{})
	if err == nil && find(all, definitionsPath) == nil { // the public package has the definitions themselves
		setPath(find(all, aliasesPath), definitionsPath)
	}
	return all, err
}

// setPath moves a package in place, so that the types of other packages follow it.
func setPath(p *types.Package, path string) {
	moved := types.NewPackage(path, p.Name())
	for _, name := range p.Scope().Names() {
		moved.Scope().Insert(p.Scope().Lookup(name))
	}
	*p = *moved
}

func incompatibleChanges(released, current []*types.Package) (changes []string) {
	for _, before := range released {
		after := find(current, before.Path())
		switch {
		case after == nil:
			changes = append(changes, before.Path()+": removed")
		case before.Path() == definitionsPath:
			promised := cmp.Or(find(released, aliasesPath), before)
			changes = append(changes, changesOfAliases(promised, find(current, aliasesPath), before, after)...)
		default:
			changes = append(changes, changesOf(before, after)...)
		}
	}
	slices.Sort(changes)
	return slices.Compact(changes)
}

func find(all []*types.Package, path string) *types.Package {
	i := slices.IndexFunc(all, func(p *types.Package) bool { return p.Path() == path })
	if i < 0 {
		return nil
	}
	return all[i]
}

// changesOfAliases returns the promised names that aliases lacks, and the changes of their definitions.
func changesOfAliases(promised, aliases, before, after *types.Package) (changes []string) {
	for _, name := range promised.Scope().Names() {
		if token.IsExported(name) && aliases.Scope().Lookup(name) == nil {
			changes = append(changes, "schema."+name+": removed")
		}
	}
	for _, change := range changesOf(before, after) {
		if promised.Scope().Lookup(strings.TrimPrefix(subject(change), "schema.")) != nil {
			changes = append(changes, change)
		}
	}
	return changes
}

func changesOf(before, after *types.Package) (changes []string) {
	for _, change := range apidiff.Changes(before, after).Changes {
		if !change.Compatible {
			changes = append(changes, before.Name()+"."+change.Message)
		}
	}
	names := jsonNames(after)
	for field, name := range jsonNames(before) {
		if now, exists := names[field]; exists && now != name {
			changes = append(changes, fmt.Sprintf("%s: JSON name changed from %q to %q", field, name, now))
		}
	}
	return changes
}

var topLevelName = regexp.MustCompile(`^(\w+\.)(?:\(\*)?(\w+)`)

// subject returns the top-level name that a change concerns: wire.Put for "wire.(*Put).Check: removed".
func subject(change string) string {
	match := topLevelName.FindStringSubmatch(change)
	if match == nil {
		return change
	}
	return match[1] + match[2]
}

// jsonNames returns the names in the JSON tags of a package's struct fields. They are the client protocol, but apidiff
// ignores tags.
func jsonNames(p *types.Package) map[string]string {
	names := map[string]string{}
	for _, typeName := range p.Scope().Names() {
		object, isType := p.Scope().Lookup(typeName).(*types.TypeName)
		if !isType || !object.Exported() {
			continue
		}
		s, isStruct := object.Type().Underlying().(*types.Struct)
		for i := 0; isStruct && i < s.NumFields(); i++ {
			name, _, _ := strings.Cut(reflect.StructTag(s.Tag(i)).Get("json"), ",")
			names[p.Name()+"."+typeName+"."+s.Field(i).Name()] = name
		}
	}
	return names
}
