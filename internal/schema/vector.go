package schema

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// A vector, such as FLOAT[384], is a list of float32 whose element field has the length in its metadata.
// arrow.TypeEqual ignores metadata, so all code for lists also handles vectors. Only a column can be a vector; inside
// another type, it becomes a list.
const dimensionsKey = "tarn.dimensions"

// MaxDimensions is the largest length of a vector. A block of such vectors has 1 GiB.
const MaxDimensions = 4096

// VectorOf returns the type FLOAT[dimensions].
func VectorOf(dimensions int) arrow.DataType {
	length := arrow.NewMetadata([]string{dimensionsKey}, []string{strconv.Itoa(dimensions)})
	return arrow.ListOfField(arrow.Field{
		Name:     "item",
		Type:     arrow.PrimitiveTypes.Float32,
		Nullable: true,
		Metadata: length,
	})
}

// Dimensions returns the length of a vector type, and 0 for other types. Arrow's fixed-size list of float32 is a vector
// too.
func Dimensions(t arrow.DataType) int {
	list, isList := t.(arrow.ListLikeType)
	if !isList || list.Elem().ID() != arrow.FLOAT32 {
		return 0
	}
	text, _ := list.ElemField().Metadata.GetValue(dimensionsKey)
	n, _ := strconv.Atoi(text) // 0 for a plain list
	if fixed, isFixed := t.(*arrow.FixedSizeListType); isFixed {
		n = int(fixed.Len())
	}
	if n < 0 || n > MaxDimensions {
		return 0
	}
	return n
}

// VectorAt returns the elements of a row in a list of float32. They share the array's memory.
func VectorAt(a *array.List, row int) []float32 {
	from, to := a.ValueOffsets(row)
	return a.ListValues().(*array.Float32).Float32Values()[from:to]
}

// InvalidVectors yields the non-null rows of a that do not fit t, with the reason. It yields nothing unless t is a
// vector type, in which case a must be a list of float32.
func InvalidVectors(a arrow.Array, t arrow.DataType) iter.Seq2[int, error] {
	return func(yield func(int, error) bool) {
		dimensions := Dimensions(t)
		for row := 0; dimensions > 0 && row < a.Len(); row++ {
			if err := checkVectorAt(a.(*array.List), row, dimensions); err != nil && !yield(row, err) {
				return
			}
		}
	}
}

// CheckVectors returns the first error of InvalidVectors.
func CheckVectors(a arrow.Array, t arrow.DataType) error {
	for _, err := range InvalidVectors(a, t) {
		return err
	}
	return nil
}

func checkVectorAt(a *array.List, row, dimensions int) error {
	if a.IsNull(row) {
		return nil
	}
	elements := a.ListValues()
	for from, to := a.ValueOffsets(row); elements.NullN() > 0 && from < to; from++ {
		if elements.IsNull(int(from)) {
			return errors.New("a vector cannot contain NULL")
		}
	}
	return CheckVector(VectorAt(a, row), dimensions)
}

// CheckVector returns an error for a wrong length, a NaN or an infinity.
func CheckVector(v []float32, dimensions int) error {
	const exponent = 0xff << 23
	if len(v) != dimensions {
		return fmt.Errorf("expected %d dimensions, not %d", dimensions, len(v))
	}
	if i := slices.IndexFunc(v, func(x float32) bool { return math.Float32bits(x)&exponent == exponent }); i >= 0 {
		return fmt.Errorf("a vector cannot contain %v (element %d)", v[i], i+1)
	}
	return nil
}

// RoundsToVector reports whether from is a list of doubles and to is a vector. Programs often hold embeddings as
// doubles, so this is the only conversion that may round in an append or a load.
func RoundsToVector(from, to arrow.DataType) bool {
	list, isList := from.(*arrow.ListType)
	return isList && list.Elem().ID() == arrow.FLOAT64 && Dimensions(to) > 0
}

// RoundToVector converts an array for which RoundsToVector is true. The result still needs CheckVectors.
func RoundToVector(mem memory.Allocator, a arrow.Array, to arrow.DataType) (arrow.Array, error) {
	return RebuildList(mem, a.(*array.List), to, func(doubles arrow.Array) (arrow.Array, error) {
		values := memory.NewResizableBuffer(mem)
		values.Resize(4 * doubles.Len())
		floats := as[float32](values.Bytes())
		for i, x := range doubles.(*array.Float64).Float64Values() {
			floats[i] = float32(x)
		}
		buffers := []*memory.Buffer{ValidityOf(mem, doubles), values}
		return array.MakeFromData(array.NewData(
			arrow.PrimitiveTypes.Float32, doubles.Len(), buffers, nil, doubles.NullN(), 0,
		)), nil
	})
}
