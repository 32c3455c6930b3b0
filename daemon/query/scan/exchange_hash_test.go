package scan

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/schema"
)

func TestColumnHashOfJSON(t *testing.T) {
	hash := func(rows string) *columnHash {
		a, _, err := array.FromJSON(memory.DefaultAllocator, schema.JSON, strings.NewReader(rows))
		if err != nil {
			t.Fatal(err)
		}
		h := new(columnHash)
		h.add(a)
		return h
	}
	if one := hash(`["1", "23"]`); !one.equal(hash(`["1", "23"]`)) || one.equal(hash(`["12", "3"]`)) {
		t.Error("the hash does not follow the documents")
	}
}
