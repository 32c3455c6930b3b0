package rights_test

import (
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

func TestOldVersionShowsNoRemovedNames(t *testing.T) {
	withColumn := func(text string) *schema.Schema {
		return &schema.Schema{Fields: []schema.Field{{ID: 1, Name: "c", Type: kit.Must(schema.ParseType(text))}}}
	}
	var restricted rights.Access // may not read all values
	then := withColumn("STRUCT(n INT, sent STRUCT(ana INT, bob INT)[])")
	for now, isAllowed := range map[string]bool{
		"STRUCT(n JSON, sent STRUCT(ana INT, bob INT, eve INT)[])": true,
		"STRUCT(n INT, sent STRUCT(ana INT)[])":                    false,
		"STRUCT(n INT, sent JSON)":                                 false,
		"JSON":                                                     false,
	} {
		err := restricted.CheckVersion("t", 1, then, withColumn(now))
		kit.WantEqual(t, now, err == nil, isAllowed)
	}
}
