package transport

import "github.com/apache/arrow-go/v18/arrow"

// HugeintKey marks, in the metadata of a result column, a DECIMAL(38,0) that is a HUGEINT; see expr.Query.Subquery.
const HugeintKey = "tarn:hugeint"

// IsHugeint reports whether a result column has the type HUGEINT, which Arrow lacks.
func IsHugeint(f arrow.Field) bool { return f.Metadata.FindKey(HugeintKey) >= 0 }
