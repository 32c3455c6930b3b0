package eval

import (
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/ivf"
	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/internal/schema"
)

// Distance is a bound call of a distance function; see expr.IsDistance.
type Distance struct {
	Node   Node // computes the exact value
	Vector Node
	Query  []float32 // nil: null
	Metric ivf.Metric
}

var metrics = map[string]ivf.Metric{
	"array_distance": ivf.Euclidean, "approx_distance": ivf.Euclidean,
	"array_cosine_distance": ivf.Cosine, "approx_cosine_distance": ivf.Cosine,
	"array_negative_inner_product": ivf.NegativeInnerProduct, "approx_negative_inner_product": ivf.NegativeInnerProduct,
}

// Distance binds the distance between a vector and a constant, in either order.
func (b *Binder) Distance(e *expr.Expr) (d Distance, err error) {
	vector := e.Args[0]
	constant := e.Args[1]
	if withoutCast(vector).Op == expr.Literal {
		vector, constant = constant, vector
	}
	d.Vector, err = b.Bind(vector)
	if err != nil {
		return d, err
	}
	dimensions := schema.Dimensions(d.Vector.Typ())
	if dimensions == 0 && PhysicalOf(d.Vector.Typ()) != PhysicalNested && !isConst(d.Vector) {
		return d, refuseDistance(e, "needs a column of type FLOAT[n]; "+vector.String()+" is "+TypeText(d.Vector.Typ()))
	}
	if dimensions == 0 || isConst(d.Vector) || withoutCast(constant).Op != expr.Literal {
		return d, fault.Errorf(fault.Unsupported, "%s needs a column of type FLOAT[n] and a constant vector; %s is %s",
			e.Name, vector, TypeText(d.Vector.Typ()))
	}
	d.Query, err = constantVector(e, constant, dimensions)
	if err != nil {
		return d, err
	}

	d.Metric = metrics[e.Name]
	if d.Query == nil {
		d.Node = nullOf(arrow.PrimitiveTypes.Float32)
		return d, nil
	}
	d.Node = &funcNode{x: d.Vector, t: arrow.PrimitiveTypes.Float32, apply: d.apply(e.Name)}
	return d, nil
}

func (b *Binder) distance(e *expr.Expr) (Node, error) {
	d, err := b.Distance(e)
	return d.Node, err
}

func (d Distance) apply(name string) func(x, out *Vec, _ Bits) error {
	measure := d.Metric.Distance(d.Query)
	switch name {
	case "array_cosine_similarity":
		measure = ivf.CosineSimilarity(d.Query)
	case "array_inner_product":
		measure = func(v []float32) float32 { return kern.Dot(d.Query, v) }
	}
	return func(x, out *Vec, _ Bits) error {
		out.Floats = make([]float64, x.N)
		for row := range out.Floats {
			if x.Null(row) {
				continue
			}
			v := schema.VectorAt(x.arr.(*array.List), row)
			if len(v) != len(d.Query) { // the rows of a client's join side are not validated
				return fault.Errorf(fault.InvalidArgument, "%s: %w", name, schema.CheckVector(v, len(d.Query)))
			}
			out.Floats[row] = float64(measure(v))
		}
		return nil
	}
}

// refuseDistance rejects an invalid operand. DuckDB decides about that of an exact distance.
func refuseDistance(call *expr.Expr, reason string) *fault.Error {
	if expr.IsRanking(call) {
		return fault.Errorf(fault.InvalidArgument, "%s %s", call.Name, reason)
	}
	return fault.Errorf(fault.Unsupported, "%s %s", call.Name, reason)
}

func withoutCast(e *expr.Expr) *expr.Expr {
	if e.Op == expr.Cast {
		return e.Args[0]
	}
	return e
}

// constantVector returns the value of a list or string literal, which may have a cast. As in DuckDB, an exact distance
// needs the type FLOAT[n].
func constantVector(call, e *expr.Expr, dimensions int) ([]float32, error) {
	literal := withoutCast(e).Lit
	typeName := literal.Type
	if e.Op == expr.Cast {
		typeName = e.Name
	}
	want := schema.TypeText(schema.VectorOf(dimensions))
	switch {
	case literal.Kind == expr.Null:
		return nil, nil
	case typeName != want &&
		(!expr.IsRanking(call) || (e.Op == expr.Cast && typeName != "FLOAT[]" && typeName != "DOUBLE[]")):
		return nil, refuseDistance(call, "needs a constant of type "+want).WithHint("cast the constant: $1::%s", want)
	}

	vector, isValid := parseVector(literal.Text)
	if !isValid {
		return nil, refuseDistance(call, "needs a list of numbers, such as [0.1, 0.2]")
	}
	if err := schema.CheckVector(vector, dimensions); err != nil {
		return nil, refuseDistance(call, "has an invalid query vector: "+err.Error())
	}
	return vector, nil
}

// parseVector parses a text such as [1, -2.5e3].
func parseVector(text string) (vector []float32, ok bool) {
	text, hasStart := strings.CutPrefix(strings.TrimSpace(text), "[")
	text, hasEnd := strings.CutSuffix(text, "]")
	parse := castFunc(varchar, float, nil)
	for element := range strings.SplitSeq(text, ",") {
		x, err := parse(convert.Text(element))
		if err != nil {
			return nil, false
		}
		vector = append(vector, float32(x.Float()))
	}
	return vector, hasStart && hasEnd
}
