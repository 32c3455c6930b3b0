package postgres

import (
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// maxInElements limits the array elements that become parameters of one statement.
const maxInElements = 4096

// withInLists rewrites id = ANY($1) as id IN ($2, $3), and <> ALL as NOT IN, with a new parameter for each element of
// the array. Drivers send lists as arrays, but only IN lists prune blocks and run in the node's engine.
func withInLists(st syntax.Statement, parameters wire.Parameters) (syntax.Statement, wire.Parameters) {
	st.Tokens = slices.Clone(st.Tokens)
	parameters = slices.Clip(parameters)
	most := min(len(parameters)+maxInElements, wire.MaxParameters)
	for i, t := range st.Tokens {
		if t.Index() == 0 || t.Index() > len(parameters) || !isQuantified(st, i) {
			continue
		}
		operator := inOperators[spelling(st, i-3)+" "+st.Word(i-2)]
		list, isList := parameters[t.Index()-1].(*array.List)
		if operator == "" || !isList || list.IsNull(0) || arrow.IsNested(list.ListValues().DataType().ID()) {
			continue
		}
		from, to := list.ValueOffsets(0)
		if from == to || len(parameters)+int(to-from) > most {
			continue
		}

		var elements []string
		for k := from; k < to; k++ {
			parameters = append(parameters, array.NewSlice(list.ListValues(), k, k+1))
			elements = append(elements, "$"+strconv.Itoa(len(parameters)))
		}
		st.Replace(i-3, 2, operator)
		st.Replace(i, 1, strings.Join(elements, ", "))
	}
	return st, parameters
}

var inOperators = map[string]string{"= ANY": " IN", "= SOME": " IN", "<> ALL": " NOT IN", "!= ALL": " NOT IN"}
