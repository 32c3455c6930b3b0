package aggregate

import (
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/internal/pgmath"
)

// exactSum is sum or avg of integers and decimals. The state cannot overflow; it is an error
// if the result does not fit its type.
type exactSum struct {
	typ    arrow.DataType // of the sum
	spec   *Spec
	counts []int64
	sums   []int64     // used while all sums fit 64 bits
	wide   []eval.Wide // replaces sums after an overflow
	isWide bool
}

func (s *exactSum) grow(n int) {
	s.counts = extend(s.counts, n)
	if s.isWide {
		s.wide = extend(s.wide, n)
	} else {
		s.sums = extend(s.sums, n)
	}
}

func (s *exactSum) empty() {
	s.counts = s.counts[:0]
	s.sums = s.sums[:0]
	s.wide = s.wide[:0]
	s.isWide = false
}

func (s *exactSum) Bytes() int64 {
	return 8*int64(len(s.counts)+len(s.sums)) + 24*int64(len(s.wide))
}

// plus adds a value to the sum of group g, switching to 192-bit sums after an overflow.
func (s *exactSum) plus(g int32, v int64) {
	if !s.isWide {
		old := s.sums[g]
		sum := old + v
		if (old^sum)&(v^sum) >= 0 { // no overflow
			s.sums[g] = sum
			return
		}
		s.widen()
	}
	s.wide[g] = s.wide[g].Plus(eval.WideOfInt(v))
}

// addWhileFits adds and counts each value in its group, up to the first overflow. It returns the number of values
// added.
func addWhileFits(sums, counts []int64, groups []int32, values []int64) int {
	values = values[:len(groups)]
	counts = counts[:len(sums)]
	for i, g := range groups {
		old := sums[g]
		sum := old + values[i]
		if (old^sum)&(values[i]^sum) < 0 {
			return i
		}
		sums[g] = sum
		counts[g]++
	}
	return len(groups)
}

func (s *exactSum) plusWide(g int32, w eval.Wide) {
	if v, ok := w.Int(); ok {
		s.plus(g, v)
		return
	}
	s.widen()
	s.wide[g] = s.wide[g].Plus(w)
}

// widen switches to 192-bit sums.
func (s *exactSum) widen() {
	if !s.isWide {
		s.isWide = true
		s.wide = append(s.wide[:0], eval.Convert(s.sums, eval.WideOfInt)...)
		s.sums = s.sums[:0]
	}
}

// sumOf returns the sum of group g.
func (s *exactSum) sumOf(g int) eval.Wide {
	if s.isWide {
		return s.wide[g]
	}
	return eval.WideOfInt(s.sums[g])
}

func (s *exactSum) add(groups []int32, n int, v *eval.Vec) {
	if ints := eval.WholeInts(v); ints != nil {
		s.addInts(groups, ints)
		return
	}

	switch eval.PhysicalOf(v.Typ) {
	case eval.PhysicalInt:
		each(groups, n, v, func(g int32, i int) { s.put(g, eval.WideOfInt(v.Ints[i])) })
	case eval.PhysicalUint:
		each(groups, n, v, func(g int32, i int) { s.put(g, eval.Wide{Lo: v.Uints[i]}) })
	case eval.PhysicalDec:
		if v.Small != nil {
			each(groups, n, v, func(g int32, i int) { s.put(g, eval.WideOfInt(v.Small[i])) })
			return
		}
		each(groups, n, v, func(g int32, i int) { s.put(g, eval.WideOfDec(v.Decs[i])) })
	}
}

// addInts adds each row's integer to its group's sum.
func (s *exactSum) addInts(groups []int32, values []int64) {
	if groups == nil {
		s.plusWide(0, eval.SumOfInts(values))
		s.counts[0] += int64(len(values))
		return
	}

	done := 0
	if !s.isWide {
		done = addWhileFits(s.sums, s.counts, groups, values)
	}
	for i, g := range groups[done:] {
		s.plus(g, values[done+i])
		s.counts[g]++
	}
}

func (s *exactSum) put(g int32, w eval.Wide) {
	s.plusWide(g, w)
	s.counts[g]++
}

func (s *exactSum) merge(into []int32, from aggregate, rows []int32) {
	o := from.(*exactSum)
	for i, row := range rows {
		s.counts[into[i]] += o.counts[row]
		if o.isWide {
			s.plusWide(into[i], o.wide[row])
		} else {
			s.plus(into[i], o.sums[row])
		}
	}
}

// wideType is the Arrow type in which nodes exchange 192-bit partial sums; see eval.Wide.Text.
var wideType = &arrow.FixedSizeBinaryType{ByteWidth: 24}

func (s *exactSum) columns() []arrow.DataType {
	return []arrow.DataType{wideType, arrow.PrimitiveTypes.Int64}
}

func (s *exactSum) save(from, to int) ([]arrow.Array, error) {
	sums := &eval.Vec{Typ: wideType, N: to - from}
	for g := from; g < to; g++ {
		sums.Strs = append(sums.Strs, s.sumOf(g).Text())
	}
	return []arrow.Array{sums.Array(), intArray(s.counts[from:to])}, nil
}

func (s *exactSum) load(columns []arrow.Array) {
	s.isWide = true
	s.wide = eval.Convert(eval.VecOf(columns[0]).Strs, eval.WideOfText)
	s.counts = eval.VecOf(columns[1]).Ints
}

func (s *exactSum) result() (*eval.Vec, error) {
	n := len(s.counts)
	out := &eval.Vec{Typ: s.typ, N: n, Valid: eval.Fill(n, func(i int) bool { return s.counts[i] > 0 })}
	if s.isWide {
		out.Alloc(n)
	} else {
		out.Small = s.sums
	}

	for i, w := range s.wide {
		var fits bool
		out.Decs[i], fits = w.Decimal(s.typ)
		if !fits {
			return nil, eval.Overflow(s.spec.Text, s.typ)
		}
	}
	if s.spec.postgres != "" {
		return s.postgresResult(out)
	}
	if s.spec.op == expr.Sum {
		return out, nil
	}

	means := make([]float64, n)
	for i, count := range s.counts {
		means[i] = s.sumOf(i).Mean(eval.ScaleOf(s.typ), max(1, count))
	}
	return &eval.Vec{Typ: arrow.PrimitiveTypes.Float64, N: n, Valid: out.Valid, Floats: means}, nil
}

// postgresResult converts the sums to the results of expr.PgSum or expr.PgAvg.
func (s *exactSum) postgresResult(sums *eval.Vec) (*eval.Vec, error) {
	out := &eval.Vec{Typ: s.spec.Type, N: sums.N, Valid: sums.Valid}
	if s.spec.op == expr.Sum && !s.isWide {
		storeOrderedInts(out, s.sums)
		return out, nil
	}

	out.Alloc(out.N)
	finish := pgmath.Finisher(s.spec.postgres, s.spec.Arg.Typ())
	read := sums.Reader()
	write := out.Writer()
	for g := range out.Valid.All {
		v, err := finish(pgmath.Sum{Count: s.counts[g], Total: read(g).Decimal()})
		if err != nil {
			return nil, eval.Overflow(s.spec.Text, out.Typ)
		}
		write(g, v)
	}
	return out, nil
}

// floatSum is sum or avg of floats by compensated summation: the error does not grow with the number of rows, and their
// order rarely changes the result.
type floatSum struct {
	mean   bool
	groups []compensatedSum
}

// compensatedSum is the state of one group. Its fields share a cache line.
type compensatedSum struct {
	sum   float64
	err   float64 // the rounding errors of sum
	count int64
}

// add adds v without counting it.
func (c *compensatedSum) add(v float64) { c.sum, c.err = twoSum(c.sum, c.err, v) }

// twoSum adds v to sum, and the rounding error to err, without a branch (Knuth).
func twoSum(sum, err, v float64) (float64, float64) {
	t := sum + v
	taken := t - sum
	return t, err + ((sum - (t - taken)) + (v - taken))
}

func (s *floatSum) grow(n int)   { s.groups = extend(s.groups, n) }
func (s *floatSum) Bytes() int64 { return int64(len(s.groups)) * 24 }

func (s *floatSum) add(groups []int32, n int, v *eval.Vec) {
	sums := s.groups
	switch {
	case v.Valid != nil || v.One:
		each(groups, n, v, func(g int32, i int) {
			sums[g].add(v.Floats[i])
			sums[g].count++
		})
	case groups == nil:
		sums[0].addAll(v.Floats)
	case hasRuns(groups):
		for done := 0; done < len(groups); {
			done += sums[groups[done]].addRun(groups[done:], v.Floats[done:])
		}
	default:
		for i, f := range v.Floats[:len(groups)] {
			c := &sums[groups[i]]
			c.add(f)
			c.count++
		}
	}
}

// hasRuns reports whether the first rows mostly have the group of the row before, as in a sorted time series.
func hasRuns(groups []int32) bool {
	const sampleRows, minRun = 256, 16
	sample := groups[:min(len(groups), sampleRows)]
	runs := 1
	for i := 1; i < len(sample); i++ {
		runs += int(eval.Bit(sample[i] != sample[i-1]))
	}
	return runs*minRun <= len(sample)
}

// addRun adds and counts the leading values that have the first one's group, and returns their number. The sum stays in
// a register, so no addition waits for a store.
func (c *compensatedSum) addRun(groups []int32, values []float64) (n int) {
	sum := c.sum
	err := c.err
	values = values[:len(groups)]
	for g := groups[0]; n < len(groups) && groups[n] == g; n++ {
		sum, err = twoSum(sum, err, values[n])
	}
	*c = compensatedSum{sum, err, c.count + int64(n)}
	return n
}

// addAll adds and counts values. It uses four independent sums, which the CPU can update in parallel.
func (c *compensatedSum) addAll(values []float64) {
	var lanes [4]compensatedSum
	for rest := values; len(rest) >= 4; rest = rest[4:] {
		for k := range lanes {
			lanes[k].add(rest[k])
		}
	}

	c.count += int64(len(values))
	// if the lanes are infinite or NaN, all values are added one by one, because the total may be finite
	if whole := lanes[0].sum + lanes[1].sum + lanes[2].sum + lanes[3].sum; whole-whole == 0 {
		for _, lane := range lanes {
			c.merge(lane)
		}
		values = values[len(values)&^3:]
	}
	for _, v := range values {
		c.add(v)
	}
}

func (c *compensatedSum) merge(o compensatedSum) {
	c.add(o.sum)
	c.err += o.err
	c.count += o.count
}

func (s *floatSum) merge(into []int32, from aggregate, rows []int32) {
	others := from.(*floatSum).groups
	for i, row := range rows {
		s.groups[into[i]].merge(others[row])
	}
}

func (s *floatSum) columns() []arrow.DataType {
	return []arrow.DataType{arrow.PrimitiveTypes.Float64, arrow.PrimitiveTypes.Float64, arrow.PrimitiveTypes.Int64}
}

func (s *floatSum) save(from, to int) ([]arrow.Array, error) {
	some := s.groups[from:to]
	return []arrow.Array{
		floatArray(eval.Convert(some, func(c compensatedSum) float64 { return c.sum })),
		floatArray(eval.Convert(some, func(c compensatedSum) float64 { return c.err })),
		intArray(eval.Convert(some, func(c compensatedSum) int64 { return c.count })),
	}, nil
}

func (s *floatSum) load(columns []arrow.Array) {
	errs := eval.VecOf(columns[1]).Floats
	counts := eval.VecOf(columns[2]).Ints
	s.grow(len(counts))
	for g, sum := range eval.VecOf(columns[0]).Floats {
		s.groups[g] = compensatedSum{sum, errs[g], counts[g]}
	}
}

func (s *floatSum) result() (*eval.Vec, error) {
	n := len(s.groups)
	out := &eval.Vec{Typ: arrow.PrimitiveTypes.Float64, N: n, Floats: make([]float64, n)}
	out.Valid = eval.Fill(n, func(i int) bool { return s.groups[i].count > 0 })
	for i, c := range s.groups {
		if !math.IsNaN(c.err) && !math.IsInf(c.err, 0) { // as it is for a sum at or beyond the largest float
			c.sum += c.err
		}
		if s.mean {
			c.sum /= float64(max(1, c.count))
		}
		out.Floats[i] = c.sum
	}
	return out, nil
}
