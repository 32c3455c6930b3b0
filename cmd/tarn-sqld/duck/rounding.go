package duck

import (
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
)

// RoundsDecimals reports whether a query has an implicit cast to a decimal that may drop digits after the point.
func (c *Conn) RoundsDecimals(query string) (rounds bool) {
	key := c.bindKey(query)
	if rounds, found := c.db.roundsDecimals.Get(key); found {
		return rounds
	}

	plan, text := c.decodedPlan(query)
	texts := append(slices.Clip(c.definitions), text) // a location does not say whether it refers to a view
	eachObject(plan, func(e map[string]any) {
		if e["type"] == "OPERATOR_CAST" && exceedsScales(first(e["children"]), scalesIn(e["return_type"])) {
			rounds = rounds || !slices.ContainsFunc(texts, func(text string) bool { return isExplicit(e, text) })
		}
	})
	if member(plan, "plans") != nil {
		c.db.roundsDecimals.Put(key, rounds, entryBytes)
	}
	return rounds
}

// HasDecimals reports whether a column or parameter has a decimal, also inside a nested type.
func (c *Conn) HasDecimals() bool {
	return c.hasDecimalColumn ||
		slices.ContainsFunc(c.parameters, func(value arrow.Array) bool { return hasDecimal(value.DataType()) })
}

func hasDecimal(t arrow.DataType) bool { return strings.Contains(t.String(), "decimal") }

// notDecimal is the scale of other types.
const notDecimal = -1

// scalesIn returns the scale of a type in a plan, followed by the scales of the types inside it.
func scalesIn(t any) (scales []int) {
	eachObject(t, func(e map[string]any) {
		if scale, _ := member(e, "type_info", "scale").(float64); e["id"] == "DECIMAL" {
			scales = append(scales, int(scale))
		} else if e["id"] != nil {
			scales = append(scales, notDecimal)
		}
	})
	return scales
}

// exceedsScales reports whether an expression in a plan may have more digits after the point than a type; see scalesIn.
func exceedsScales(e any, target []int) bool {
	if len(target) == 1 && target[0] != notDecimal {
		if exceeds, isConstant := constantExceeds(e, target[0]); isConstant && !exceeds {
			return false
		} else if member(e, "value", "type", "id") == "VARCHAR" {
			return true
		}
	}

	source := slices.Concat(scalesIn(member(e, "return_type")), scalesIn(member(e, "value", "type")))
	for i := range min(len(source), len(target)) {
		if target[i] != notDecimal && source[i] > target[i] {
			return true
		}
	}
	return false
}

// constantExceeds reports whether a number or string constant, perhaps below exact casts, has digits beyond a scale.
func constantExceeds(e any, scale int) (exceeds, isConstant bool) {
	for member(e, "type") == "OPERATOR_CAST" &&
		!slices.Contains([]any{"FLOAT", "DOUBLE"}, member(e, "return_type", "id")) {
		e = first(member(e, "children"))
	}
	own, _ := member(e, "value", "type", "type_info", "scale").(float64)
	switch value := member(e, "value", "value").(type) {
	case string:
		return convert.ExceedsScale(value, scale), true
	case float64: // for a decimal, the unscaled value
		return convert.ExceedsScale(fmt.Sprint(value), scale-int(own)), -1<<53 < value && value < 1<<53
	}
	return false, member(e, "value", "is_null") == true
}
