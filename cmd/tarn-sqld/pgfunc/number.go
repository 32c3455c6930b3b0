package pgfunc

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"sort"
	"strconv"
	"time"
)

// exactOf returns an integer or a numeric as a fraction.
func exactOf(v any) (_ *big.Rat, ok bool) {
	switch v := v.(type) {
	case int64:
		return big.NewRat(v, 1), true
	case Numeric:
		return new(big.Rat).SetString(string(v))
	}
	return nil, false
}

// floatOf converts a number, or an untyped string with one.
func floatOf(v any) (_ float64, ok bool) {
	switch v := v.(type) {
	case float32:
		return float64(v), true
	case float64:
		return v, true
	}
	f, err := strconv.ParseFloat(textOf(time.UTC, v), 64)
	return f, err == nil
}

func isNumeric(v any) bool {
	_, ok := v.(Numeric)
	return ok
}

var errBuckets = errors.New("width_bucket needs a number, two different finite bounds and a positive count")

// widthBucket computes with floats, also for integers, unless an operand is numeric and none is a float.
func widthBucket(operand, first, last any, count int64) (int32, error) {
	if count <= 0 || count >= math.MaxInt32 {
		return 0, errBuckets
	}
	numbers := []any{operand, first, last}
	exact := mapSlice(numbers, func(v any) *big.Rat {
		fraction, _ := exactOf(v)
		return fraction
	})
	if slices.ContainsFunc(numbers, isNumeric) && !slices.Contains(exact, nil) {
		return exactBucket(exact[0], exact[1], exact[2], count)
	}

	floats := mapSlice(numbers, func(v any) float64 {
		if f, ok := floatOf(v); ok {
			return f
		}
		return math.NaN()
	})
	return floatBucket(floats[0], floats[1], floats[2], count)
}

func exactBucket(x, first, last *big.Rat, count int64) (int32, error) {
	width := last.Sub(last, first)
	if width.Sign() == 0 {
		return 0, errBuckets
	}
	share := x.Quo(x.Sub(x, first), width)
	switch {
	case share.Sign() < 0:
		return 0, nil
	case share.Cmp(big.NewRat(1, 1)) >= 0:
		return int32(count + 1), nil
	}
	share.Mul(share, big.NewRat(count, 1))
	return int32(new(big.Int).Quo(share.Num(), share.Denom()).Int64() + 1), nil
}

func floatBucket(x, first, last float64, count int64) (int32, error) {
	switch width := last - first; {
	case math.IsNaN(x) || math.IsNaN(width) || math.IsInf(width, 0) || width == 0:
		return 0, errBuckets
	case width < 0:
		return floatBucket(-x, -first, -last, count)
	case x < first:
		return 0, nil
	case x >= last:
		return int32(count + 1), nil
	default:
		return int32(float64(count)*(x-first)/width + 1), nil
	}
}

// thresholdBucket is width_bucket for a sorted array of lower bounds.
func thresholdBucket(operand, array any) (int32, error) {
	thresholds, isArray := array.([]any)
	isInvalid := func(v any) bool {
		_, isText := v.(string)
		_, isNumber := floatOf(v)
		return isText || !isNumber
	}
	if !isArray || isInvalid(operand) || slices.ContainsFunc(thresholds, isInvalid) {
		return 0, unsupported("width_bucket with thresholds supports only a number and an array of numbers")
	}
	return int32(sort.Search(len(thresholds), func(i int) bool { return isLess(operand, thresholds[i]) })), nil
}

// isLess compares two numbers. NaN is the greatest.
func isLess(a, b any) bool {
	exactA, okA := exactOf(a)
	exactB, okB := exactOf(b)
	if okA && okB {
		return exactA.Cmp(exactB) < 0
	}
	x, _ := floatOf(a)
	y, _ := floatOf(b)
	return x < y || (math.IsNaN(y) && !math.IsNaN(x))
}

func sizePretty(bytes any) (string, error) {
	size, ok := exactOf(bytes)
	if !ok {
		return "", errors.New("pg_size_pretty needs a bigint or a numeric")
	}
	const limit = 10 * 1024
	text := fmt.Sprint(bytes)
	unit := "bytes"
	for _, larger := range []string{"kB", "MB", "GB", "TB", "PB"} {
		if shown, _ := floatOf(text); math.Abs(shown) < limit {
			break
		}
		text = size.Quo(size, big.NewRat(1024, 1)).FloatString(0)
		unit = larger
	}
	return text + " " + unit, nil
}
