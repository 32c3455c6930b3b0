package copy

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/source"
)

// listedKeys is a store that lists only below the prefix allowed.
type listedKeys struct {
	store
	keys     []string
	allowed  string
	requests int
}

func (s *listedKeys) list(prefix, after string) (page []object, _ error) {
	s.requests++
	if !strings.HasPrefix(prefix, s.allowed) {
		return nil, fault.Errorf(fault.PermissionDenied, "denied")
	}
	for _, key := range s.keys {
		if strings.HasPrefix(key, prefix) && key > after && len(page) < pageObjects {
			page = append(page, object{key: key, size: 1})
		}
	}
	return page, nil
}

func TestNoPageHasFilesOfATable(t *testing.T) {
	var data []string
	for i := range 2500 {
		data = append(data, fmt.Sprintf("w/t/data/p=%04d/a.parquet", i))
	}
	for _, c := range []struct {
		log, pattern, allowed string
		isRefused             bool
	}{
		{"w/t/metadata/v1.metadata.json", "", "", true},
		{"w/t/metadata/v1.metadata.json", "w/t/", "w/t/", true},
		{"w/t/_delta_log/0.json", "w/*/data/p=2400", "", true},
		{"w/t/_delta_log/0.json", "w/t/d*", "", true},
		{"w/t/data/p=0007/_delta_log/0.json", "**/*.parquet", "", true},
		{".hoodie/hoodie.properties", data[7], "", true},
		{"w/t/metadata/cat.metadata.json", "w/t/", "w/t/", false},
		{"w/s/_delta_log/0.json", "w/*/data", "", false},
	} {
		bucket := &listedKeys{keys: append([]string{c.log}, data...), allowed: c.allowed}
		slices.Sort(bucket.keys)
		n := &transfer{location: location{bucket: "b", pattern: c.pattern}, store: bucket}
		pages := 0
		for _, err := range n.pages() {
			pages++
			if errors.Is(err, source.ErrTableFiles) != c.isRefused || (err != nil) != c.isRefused {
				t.Errorf("%+v: page %d has the error %v", c, pages, err)
			}
		}
		if pages == 0 || bucket.requests > 25 {
			t.Errorf("%+v: %d pages with %d requests; want a few requests for each page", c, pages, bucket.requests)
		}
	}
}
