package tablerules

import (
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// ParsePartition parses partition expressions such as "day(created)".
func ParsePartition(s *schema.Schema, texts []string) ([]schema.Transform, error) {
	var transforms []schema.Transform
	for _, text := range texts {
		t, err := schema.ParseTransform(s, text)
		if err != nil {
			return nil, base.Invalid(err)
		}
		transforms = append(transforms, t)
	}
	return transforms, CheckPartitionNames(s, transforms)
}

// CheckPartitionNames rejects two partition expressions with the same name, because each name is a directory level in
// the mount.
func CheckPartitionNames(s *schema.Schema, transforms []schema.Transform) error {
	seen := map[string]string{}
	for _, t := range transforms {
		name := ident.Fold(t.Name(s))
		if other, ok := seen[name]; ok {
			return fault.Errorf(fault.InvalidArgument, "partition expressions %q and %q would both be called %q",
				other, t.Text(s), name).
				WithHint("rename a column or remove one of them")
		}
		seen[name] = t.Text(s)
	}
	return nil
}

// ParseSort parses sort keys such as "price desc": a column, optionally followed by asc or desc.
func ParseSort(s *schema.Schema, texts []string) ([]schema.SortKey, error) {
	var keys []schema.SortKey
	seen := map[int32]bool{}
	for _, text := range texts {
		k, err := parseSortKey(s, text)
		if err != nil {
			return nil, err
		}
		if seen[k.FieldID] {
			return nil, fault.Errorf(fault.InvalidArgument, "sort key %q: the column is already in the sort key", text)
		}
		seen[k.FieldID] = true
		keys = append(keys, k)
	}
	return keys, nil
}

func parseSortKey(s *schema.Schema, text string) (schema.SortKey, error) {
	column := strings.TrimSpace(text)
	desc := false
	if s.Index(column) < 0 { // a column may be called "price desc"
		if cut := strings.LastIndexAny(column, " \t"); cut >= 0 {
			switch strings.ToLower(column[cut+1:]) {
			case "desc":
				column = strings.TrimSpace(column[:cut])
				desc = true
			case "asc":
				column = strings.TrimSpace(column[:cut])
			}
		}
	}
	column = strings.Trim(column, `"`)
	i := s.Index(column)
	if i < 0 {
		return schema.SortKey{}, NoColumn(s, "sort key", column)
	}
	if f := s.Fields[i]; !index.Bounded(f.Type) {
		return schema.SortKey{}, fault.Errorf(fault.InvalidArgument, "sort key %q: type %s has no order in storage",
			text, schema.TypeText(f.Type))
	}
	return schema.SortKey{FieldID: s.Fields[i].ID, Desc: desc}, nil
}
