package schema

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func wideSchema() *Schema {
	s := &Schema{}
	for i := range 2 * minIndexedFields {
		s.Fields = append(s.Fields, Field{ID: int32(i + 1), Name: fmt.Sprint("c", i)})
	}
	return s
}

func TestWideSchemaIsIndexed(t *testing.T) {
	s := wideSchema()
	for i, f := range s.Fields {
		if indexedPosition(s.Fields, f.Name) != i || indexedPosition(s.Fields, strings.ToUpper(f.Name)) != i {
			t.Fatalf("column %s needs a search", f.Name)
		}
	}
}

// TestLookupsFollowChanges changes fields in place after they were indexed.
func TestLookupsFollowChanges(t *testing.T) {
	for name, change := range map[string]func(*Schema){
		"rename":  func(s *Schema) { s.Fields[7].Name = "new" },
		"drop":    func(s *Schema) { s.Fields = slices.Delete(s.Fields, 7, 8) },
		"add":     func(s *Schema) { s.Fields = append(s.Fields, Field{ID: 999, Name: "C7"}) },
		"retype":  func(s *Schema) { s.Fields[7].ID = 999 },
		"reorder": func(s *Schema) { slices.Reverse(s.Fields) },
	} {
		s := wideSchema()
		s.Fields = slices.Grow(s.Fields, 1)
		s.Index("c0")
		change(s)
		for i, f := range s.Fields {
			if s.Index(f.Name) != i || s.ByID(f.ID) != i {
				t.Fatalf(
					"%s: column %d is found at %d by name, and at %d by id",
					name,
					i,
					s.Index(f.Name),
					s.ByID(f.ID),
				)
			}
		}
		if (s.Index("c7") >= 0) != slices.Contains(s.Names(), "c7") || s.ByID(1000) >= 0 || s.ByID(-1) >= 0 {
			t.Errorf("%s: a missing column is found", name)
		}
	}
}
