package catalog

import (
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"testing"
)

// The compiler checks the methods of a change, but not that its file registers it.
func TestEveryChangeIsRegistered(t *testing.T) {
	kindMethod := regexp.MustCompile(`(?m)^func \((?:\w+ )?\*?(\w+)\) kind\(\)`)
	files, _ := filepath.Glob("*.go")
	var declared, registered []string
	for _, name := range files {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range kindMethod.FindAllSubmatch(source, -1) {
			declared = append(declared, string(m[1]))
		}
	}
	for typ := range maps.Values(changeTypes) {
		registered = append(registered, typ.Name())
	}

	slices.Sort(declared)
	slices.Sort(registered)
	if !slices.Equal(declared, registered) {
		t.Errorf("declared:   %v\nregistered: %v", declared, registered)
	}
}

func TestEmptyChangesDecodeAndApply(t *testing.T) {
	s := story(t)
	for name, typ := range changeTypes {
		cmd, err := DecodeCommand(SealCommand([]byte(`{"kind":"` + name + `","change":{}}`)))
		if err != nil || reflect.TypeOf(cmd.Change).Elem() != typ {
			t.Fatalf("%s: got %T, %v", name, cmd.Change, err)
		}
		s.Apply(cmd.ByNode(), s.Index()+1) // must not panic
	}
}

func TestMalformedCommandsAreRejected(t *testing.T) {
	for _, body := range []string{
		`{}`, `null`, `{"kind":"`,
		`{"kind":"no_such_command","change":{}}`,
		`{"kind":"drop_table","change":null}`,
		`{"kind":"drop_table","change":[]}`,
		`{"kind":"drop_table","change":{"unknown":1}}`,
		`{"kind":"drop_table","unknown":1}`,
		`{"kind":"drop_table","kind":"open_epoch"}`,
		`{"kind":"drop_table"} {}`,
		`{"kind":"transaction","change":{"changes":[null]}}`,
		`{"kind":"transaction","change":{"changes":[{"kind":"drop_table","change":{"unknown":1}}]}}`,
	} {
		if cmd, err := DecodeCommand(SealCommand([]byte(body))); err == nil {
			t.Errorf("%s: got %+v; want an error", body, cmd)
		}
	}
}
