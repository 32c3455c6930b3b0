package jsonb

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"math/big"
	"slices"
	"strings"
)

// Concat is the operator ||. It merges objects, and concatenates other values as arrays.
func Concat(left, right string) (string, error) {
	a, b, err := parseBoth(left, right)
	x, isObject := a.(map[string]any)
	if y, ok := b.(map[string]any); ok && isObject {
		maps.Copy(x, y)
		return format(x, plain), err
	}
	return format(append(asArray(a), asArray(b)...), plain), err
}

// Contains is the operator @>.
func Contains(left, right string) (bool, error) {
	a, b, err := parseBoth(left, right)
	if kindOf(a) == array && kindOf(b) < array {
		b = []any{b}
	}
	return contains(a, b), err
}

func contains(a, b any) bool {
	switch kind := kindOf(a); {
	case kind != kindOf(b):
		return false
	case kind == object:
		for key, part := range b.(map[string]any) {
			if whole, ok := a.(map[string]any)[key]; !ok || !contains(whole, part) {
				return false
			}
		}
		return true
	case kind == array:
		isMissing := func(part any) bool {
			return !slices.ContainsFunc(a.([]any), func(whole any) bool { return contains(whole, part) })
		}
		return !slices.ContainsFunc(b.([]any), isMissing)
	}
	return format(a, shortest) == format(b, shortest)
}

// Exists is the operator ?. It finds a key of an object, or a string in an array.
func Exists(document, key string) (bool, error) {
	v, err := parse(document)
	members, _ := v.(map[string]any)
	_, isKey := members[key]
	return isKey || contains(asArray(v), []any{key}), err
}

// Compare returns -1, 0 or 1. It does not order arrays or objects among themselves.
func Compare(left, right string) (int, error) {
	a, b, err := parseBoth(left, right)
	switch kind := kindOf(a); {
	case err != nil:
		return 0, err
	case kind != kindOf(b) && format(a, plain) != "[]" && format(b, plain) != "[]": // an empty array is less than null
		return cmp.Compare(kind, kindOf(b)), nil
	case max(kind, kindOf(b)) >= array:
		return 0, errors.New("the order of JSON arrays and objects is not supported")
	case kind == text:
		return strings.Compare(a.(string), b.(string)), nil
	case kind == number:
		return compareNumbers(format(a, plain), format(b, plain))
	}
	return strings.Compare(format(a, plain), format(b, plain)), nil
}

func compareNumbers(a, b string) (int, error) {
	if strings.ContainsAny(a+b, "eE") {
		return 0, errors.New("a JSON number is out of range")
	}
	x, _ := new(big.Rat).SetString(a)
	y, _ := new(big.Rat).SetString(b)
	if x == nil || y == nil {
		return 0, errors.New("a JSON number has too many digits")
	}
	return x.Cmp(y), nil
}

// The kinds of values, in their order.
const (
	null = iota
	text
	number
	boolean
	array
	object
)

func kindOf(v any) int {
	switch v.(type) {
	case string:
		return text
	case json.Number:
		return number
	case bool:
		return boolean
	case []any:
		return array
	case map[string]any:
		return object
	}
	return null
}

func parseBoth(left, right string) (a, b any, err error) {
	a, errA := parse(left)
	b, errB := parse(right)
	return a, b, cmp.Or(errA, errB)
}

func asArray(v any) []any {
	if elements, ok := v.([]any); ok {
		return elements
	}
	return []any{v}
}
