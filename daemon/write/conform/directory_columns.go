package conform

import (
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/schema"
)

// WithoutDirectoryColumns returns a batch without the columns that readers of the mount derive from the names of the
// table's partition directories, such as country_part. They repeat what the other columns say.
func WithoutDirectoryColumns(t *catalog.Snapshot, batch arrow.RecordBatch) arrow.RecordBatch {
	isUnknown := func(f arrow.Field) bool { return t.Schema.Index(f.Name) < 0 }
	if len(t.PartitionBy) == 0 || !slices.ContainsFunc(batch.Schema().Fields(), isUnknown) {
		return batch
	}

	keys := schema.DirectoryKeys(t.Schema, t.PartitionBy)
	var fields []arrow.Field
	var columns []arrow.Array
	for i, f := range batch.Schema().Fields() {
		if !slices.Contains(keys, f.Name) || !hasDirectoryValues(batch.Column(i)) {
			fields = append(fields, f)
			columns = append(columns, batch.Column(i))
		}
	}
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), columns, batch.NumRows())
}

// hasDirectoryValues reports whether all values have the form of part.Partitions. Others may be the user's own data.
func hasDirectoryValues(a arrow.Array) bool {
	if schema.Validate(a) != nil {
		return false
	}
	if d, isDictionary := a.(*array.Dictionary); isDictionary {
		a = d.Dictionary()
	}
	texts, isText := a.(interface{ Value(int) string })
	for i := 0; isText && i < a.Len(); i++ {
		if a.IsValid(i) && texts.Value(i) != "NULL" && !strings.HasPrefix(texts.Value(i), "_") {
			return false
		}
	}
	return isText
}
