package aggregate

import (
	"encoding/binary"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/internal/pgmath"
)

// groupMoments has a pgmath.Moments or a pgmath.ExactMoments for each group. Nodes exchange them as bytes.
type groupMoments[M any] struct{ moments []M }

func (s *groupMoments[M]) width() int   { return binary.Size(new(M)) }
func (s *groupMoments[M]) grow(n int)   { s.moments = extend(s.moments, n) }
func (s *groupMoments[M]) Bytes() int64 { return int64(s.width() * len(s.moments)) }

func (s *groupMoments[M]) columns() []arrow.DataType {
	return []arrow.DataType{&arrow.FixedSizeBinaryType{ByteWidth: s.width()}}
}

func (s *groupMoments[M]) save(from, to int) ([]arrow.Array, error) {
	encoded, err := binary.Append(nil, binary.LittleEndian, s.moments[from:to])
	if err != nil {
		return nil, err
	}
	v := &eval.Vec{Typ: s.columns()[0], N: to - from}
	for state := range slices.Chunk(encoded, s.width()) {
		v.Strs = append(v.Strs, eval.ViewString(state))
	}
	return []arrow.Array{v.Array()}, nil
}

func (s *groupMoments[M]) load(columns []arrow.Array) {
	s.grow(columns[0].Len())
	for g, state := range eval.VecOf(columns[0]).Strs {
		_, _ = binary.Decode([]byte(state), binary.LittleEndian, &s.moments[g]) // the column's type has the width
	}
}

// variance is the variance or standard deviation of a sample or population of floats.
type variance struct {
	groupMoments[pgmath.Moments]
	spec *Spec
}

func (s *variance) add(groups []int32, n int, v *eval.Vec) {
	each(groups, n, v, func(g int32, i int) { s.moments[g].Add(v.Floats[i]) })
}

func (s *variance) merge(into []int32, from aggregate, rows []int32) {
	for i, row := range rows {
		s.moments[into[i]].Merge(&from.(*variance).moments[row])
	}
}

func (s *variance) result() (*eval.Vec, error) {
	out := s.spec.nullResults(len(s.moments))
	for g, m := range s.moments {
		if m.Count == 1 && s.spec.postgres == "" { // in DuckDB, a single value has no variance, even if it is infinite
			m.Squares = 0
		}
		if v, ok := m.Result(s.spec.op); ok {
			out.Floats[g] = v
			out.Valid.Set(g)
		}
	}
	return out, nil
}

// exactVariance is like variance, for PostgreSQL's aggregates of integers and decimals.
type exactVariance struct {
	groupMoments[pgmath.ExactMoments]
	spec *Spec
}

func (s *exactVariance) add(groups []int32, n int, v *eval.Vec) {
	read := v.Reader()
	each(groups, n, v, func(g int32, i int) { s.moments[g].Add(read(i).Decimal()) })
}

func (s *exactVariance) merge(into []int32, from aggregate, rows []int32) {
	for i, row := range rows {
		s.moments[into[i]].Merge(&from.(*exactVariance).moments[row])
	}
}

func (s *exactVariance) result() (*eval.Vec, error) {
	out := s.spec.nullResults(len(s.moments))
	for g, m := range s.moments {
		v, ok, err := m.Result(s.spec.op, s.spec.Arg.Typ())
		if err != nil {
			return nil, eval.Overflow(s.spec.Text, s.spec.Type)
		}
		if ok {
			out.Decs[g] = v.Decimal()
			out.Valid.Set(g)
		}
	}
	return out, nil
}

// nullResults returns a null for each group, in a vector that the caller may fill.
func (s *Spec) nullResults(groups int) *eval.Vec {
	out := &eval.Vec{Typ: s.Type, N: groups, Valid: eval.NewBits(groups)}
	out.Alloc(groups)
	return out
}
