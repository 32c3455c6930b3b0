// Package formatlist describes the JSON of stored formats as lines, and compares them with a committed list. A release
// reads only the fields that it knows, so the list of a released protocol never changes.
package formatlist

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/test/kit"
)

// List has the lines for one protocol, such as "drop_table.name string". They have no Go names, so that a refactoring
// keeps them. A struct's fields are listed where it occurs first; elsewhere its type is that path in braces.
type List struct {
	isGated func(goName string) bool
	goNames map[string]string // by line
	paths   map[reflect.Type]string
}

// New returns an empty list. It omits the structs ("package.Type") and fields ("package.Type.Field") that are gated.
func New(isGated func(goName string) bool) *List {
	return &List{isGated: isGated, goNames: map[string]string{}, paths: map[reflect.Type]string{}}
}

// Add lists a type and all that it contains.
func (l *List) Add(path string, typ reflect.Type) {
	if goName := strings.TrimPrefix(typ.String(), "*"); !l.isGated(goName) {
		l.goNames[path+" "+l.describe(path, typ)] = goName
	}
}

// describe returns the text for a type, and lists its fields if they are new.
func (l *List) describe(path string, typ reflect.Type) string {
	switch kind := typ.Kind(); {
	case typ == reflect.TypeFor[time.Time]():
		return "time"
	case kind == reflect.Pointer:
		return l.describe(path, typ.Elem())
	case kind == reflect.Slice, kind == reflect.Array:
		return "[]" + l.describe(path, typ.Elem())
	case kind == reflect.Map:
		return "map[]" + l.describe(path, typ.Elem())
	case kind != reflect.Struct:
		return kind.String()
	case l.paths[typ] != "" && l.paths[typ] != path:
		return "{" + l.paths[typ] + "}"
	}
	l.paths[typ] = path
	l.addFields(path, typ)
	return "{}"
}

func (l *List) addFields(path string, typ reflect.Type) {
	for field := range typ.Fields() {
		tag := field.Tag.Get("json")
		name, options, _ := strings.Cut(tag, ",")
		goName := typ.String() + "." + field.Name
		switch {
		case tag == "-", !field.IsExported() && !field.Anonymous:
		case l.isGated(goName) && options == "omitzero": // otherwise the field is written even if it is unused
		case field.Anonymous && name == "" && field.Type.Kind() == reflect.Struct:
			l.addFields(path, field.Type)
		default:
			fieldPath := path + "." + cmp.Or(name, field.Name)
			l.goNames[fieldPath+" "+l.describe(fieldPath, field.Type)] = goName
		}
	}
}

// Differences returns the lines that a committed list lacks, with their Go names, and those that only it has.
func (l *List) Differences(committed string) (differences []string) {
	missing := maps.Clone(l.goNames)
	for line := range strings.Lines(committed) {
		line = strings.TrimSpace(line)
		if missing[line] == "" {
			differences = append(differences, "removed: "+line)
		}
		delete(missing, line)
	}
	for _, line := range slices.Sorted(maps.Keys(missing)) {
		differences = append(differences, fmt.Sprintf("added: %s (%s)", line, missing[line]))
	}
	return differences
}

// String returns the sorted lines.
func (l *List) String() string { return strings.Join(slices.Sorted(maps.Keys(l.goNames)), "\n") + "\n" }

// Check compares the list with the file testdata/protocol-N.txt. It creates a missing file, and then fails too.
func (l *List) Check(t *testing.T, protocol int) {
	t.Helper()
	file := fmt.Sprintf("testdata/protocol-%d.txt", protocol)
	committed, err := os.ReadFile(file)
	if err != nil {
		kit.NoError(t, os.MkdirAll("testdata", 0o755))
		kit.NoError(t, os.WriteFile(file, []byte(l.String()), 0o644))
		t.Errorf("%s was missing, and has been created; commit it", file)
		return
	}
	if differences := l.Differences(string(committed)); len(differences) > 0 {
		t.Errorf("the formats of protocol %d differ from %s:\n%s\n"+
			"Declare additions in FeatureGates (daemon/catalog/protocols), and give new fields omitzero. "+
			"Only if no release has this protocol: delete the file, and run this test again.",
			protocol, file, strings.Join(differences, "\n"))
	}
}
