package naming

import (
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
)

// LevelSeparator joins the levels of an Iceberg namespace to a schema name, as in sales~eu. Only the Iceberg catalog
// interprets it.
const LevelSeparator = "~"

// JoinName returns a qualified table name such as shop.orders, omitting the default schema. It is the inverse of
// SplitName.
func JoinName(schema, table string) string {
	if schema == "" || wire.IsDefaultSchema(schema) {
		return table
	}
	return schema + "." + table
}

// SQLName returns a qualified name for the SQL in a hint, with the quotes that it needs: shop."order details".
func SQLName(name string) string {
	in, table, isQualified := strings.Cut(name, ".")
	if !isQualified {
		return expr.Col(name).String()
	}
	return expr.Col(in).String() + "." + expr.Col(table).String()
}
