package pgfunc

import (
	"strings"

	"github.com/tarnlake/tarn/api/convert"
)

// inputFunction returns the result of convert.PostgresInput for a type and a date order, which a NUL separates.
var inputFunction = cached(maxTemplateBytes, func(key string) (func(string) (string, error), error) {
	typeName, order, _ := strings.Cut(key, "\x00")
	return convert.PostgresInput(typeName, order)
})

// input implements pg_input(text, type, order).
func input(text, typeName, order string) (string, error) {
	respell, err := inputFunction(typeName + "\x00" + order)
	if err != nil {
		return "", err
	}
	return respell(text)
}
