package lake

import "encoding/json"

// The join keys of VALUES, of a SELECT without FROM, and of an unnested list are constants in the plan:
//
//	MERGE INTO t USING (VALUES (7, 'a'), (9, 'b')) s(id, name) ON t.id = s.id …    scans t with id IN (7, 9)

// constantOutput returns a column with the given values. It is the zero output if any is not a supported constant, or
// if they are too many.
func constantOutput(values []planExpr) (column output) {
	if len(values) > maxListedKeys {
		return output{}
	}
	for _, v := range values {
		switch literal := literalOf(&v, v.Value.Type); {
		case literal != nil:
			column.constants = append(column.constants, literal)
		case v.Class == "BOUND_CONSTANT" && v.Value.Null:
			column.nulls = true
		default:
			return output{}
		}
	}
	return column
}

// valuesOutputs returns the columns of a VALUES list.
func valuesOutputs(rows []planExpr) (columns []output) {
	for i := range at(rows, 0).Children {
		var values []planExpr
		for _, row := range rows {
			values = append(values, at(row.Children, i))
		}
		columns = append(columns, constantOutput(values))
	}
	return columns
}

// unnested returns a column with the elements of a constant list, which unnest may pad with nulls.
func unnested(list planValue) output {
	var content struct {
		Children []planValue `json:"children"`
	}
	if list.Type.ID != "LIST" || list.Type.Info == nil || json.Unmarshal(list.Value, &content) != nil {
		return output{}
	}

	var values []planExpr
	for _, v := range content.Children {
		v.Type = list.Type.Info.Element
		values = append(values, planExpr{Class: "BOUND_CONSTANT", Value: v})
	}
	return output{constants: constantOutput(values).constants, nulls: true}
}
