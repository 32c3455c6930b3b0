package wire

import "github.com/tarnlake/tarn/api/credential"

// ActionParameterTypes lets a client convert each value to the type of its column; see
// docs/internals/protocol.md#parameters. The statement needs no values.
var ActionParameterTypes = declareByGrants[Statement, ParameterTypes]("tarn.query.parameters", credential.Reader, retry,
	"find the types of a statement's parameters")

// ParameterTypes has an entry for each parameter of a statement, from $1 on.
type ParameterTypes struct {
	Schema []byte         `json:"schema"` // an Arrow IPC schema; a parameter without a type has the type null
	Uses   []ParameterUse `json:"uses"`
}

// ParameterUse says where a parameter has its type from.
type ParameterUse string

// The uses of parameters.
const (
	UseUnknown     ParameterUse = ""            // it has no type
	UseAssigned    ParameterUse = "assigned"    // it is stored in a column, or cast
	UseCompared    ParameterUse = "compared"    // it is only compared with values of the type
	UseConflicting ParameterUse = "conflicting" // it has several uses, with different types
)
