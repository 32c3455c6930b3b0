package ivf

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/zeebo/xxh3"

	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/index"
)

const testDimensions = 100

// clusters returns vectors around 50 centres, with norms that differ by up to a factor of 3. Each tenth row is null.
func clusters(n int, noise, offset float32) [][]float32 {
	random := rand.New(rand.NewPCG(1, 2))
	uniform := func() float32 { return random.Float32()*2 - 1 }
	var centres [50][testDimensions]float32
	for i := range 50 * testDimensions {
		centres[i%50][i/50] = uniform()
	}
	vectors := make([][]float32, n)
	for row := range vectors {
		size := 2 + uniform()
		for i := 0; i < testDimensions && row%10 != 9; i++ {
			vectors[row] = append(vectors[row], offset+float32(size*(centres[row%49][i]+float32(noise*uniform()))))
		}
	}
	return vectors
}

func readerOf(vectors [][]float32, reads *int) Reader {
	return func(rows []int32, visit func(int32, []float32)) error {
		*reads += len(rows)
		for _, row := range rows {
			visit(row, vectors[row])
		}
		return nil
	}
}

func exactNearest(vectors [][]float32, q *Query, allowed *index.Mask) (rows []int32) {
	distances := make([]float32, len(vectors))
	for row := range allowed.All {
		if vectors[row] != nil {
			distances[row] = q.distance(vectors[row])
			rows = append(rows, int32(row))
		}
	}
	slices.SortFunc(rows, func(a, b int32) int { return cmp.Compare(distances[a], distances[b]) })
	return rows[:min(q.K, len(rows))]
}

func TestRecall(t *testing.T) {
	const rows = 40000
	for name, all := range map[string][][]float32{
		"loose":      clusters(rows+9, 1, 0),
		"tight":      clusters(rows+9, 0.05, 0),
		"far from 0": clusters(rows+9, 1, 20),
	} {
		vectors := all[:rows]
		blocks, err := Parse(Build(vectors, testDimensions, true).Append(nil), testDimensions, rows)
		if err != nil || blocks[0].Lists() < 100 {
			t.Fatal(err)
		}
		for _, metric := range []Metric{Cosine, Euclidean, NegativeInnerProduct} {
			for _, every := range []int{1, 7, 1001, 9001} { // multiples of 7 are in 7 of the clusters
				var allowed index.Mask
				for row := 0; row < rows; row += every {
					allowed.Add(row)
				}
				var found, wanted, reads int
				for _, vector := range all[rows:] {
					q := NewQuery(vector, metric, 10)
					want := exactNearest(vectors, q, &allowed)
					got, _ := blocks[0].Search(q, &allowed, readerOf(vectors, &reads))
					if len(got) < len(want) ||
						slices.ContainsFunc(got, func(row int32) bool { return !allowed.Has(int(row)) }) {
						t.Fatalf("%s, metric %d, every %d rows: %v", name, metric, every, got)
					}
					wanted += len(want)
					found += len(slices.DeleteFunc(want, func(row int32) bool { return !slices.Contains(got, row) }))
				}
				if found*100 < wanted*95 || reads > 9*rows/20 {
					t.Errorf("%s, metric %d, every %d rows: found %d of %d with %d reads",
						name, metric, every, found, wanted, reads)
				}
			}
		}
	}
}

func TestDegenerateVectors(t *testing.T) {
	same := slices.Repeat([]float32{1}, testDimensions)
	zero := make([]float32, testDimensions)
	huge := slices.Repeat([]float32{math.MaxFloat32}, testDimensions)
	var allowed index.Mask
	allowed.First(300)
	for _, pattern := range [][][]float32{{same}, {zero}, {huge}, {zero, same, huge}} {
		vectors := slices.Repeat(pattern, 300)[:300]
		b := Build(vectors, testDimensions, true)
		for i := range 9 {
			got, _ := b.Search(
				NewQuery([][]float32{same, zero, huge}[i%3], Metric(i/3), 10), &allowed, readerOf(vectors, new(int)),
			)
			if len(got) < 10 {
				t.Errorf("%d kinds of vectors, query %d: rows %v", len(pattern), i, got)
			}
		}
	}
}

func TestCosineOfExtremeMagnitudes(t *testing.T) {
	for _, x := range []float32{1e-30, 1e20} {
		if got := CosineSimilarity([]float32{1, 1})([]float32{x, x}); got != 1 {
			t.Errorf("the cosine for elements of %v is %v; want 1", x, got)
		}
	}
}

// TestBytesNeverChange fails if old files would no longer pass verification, or if a tier builds another index.
func TestBytesNeverChange(t *testing.T) {
	defer kern.SetTier(kern.Tier())
	vectors := clusters(37000, 1, 0)
	for _, tier := range kern.Tiers() {
		_ = kern.SetTier(tier)
		if got := xxh3.Hash(Build(vectors, testDimensions, true).Append(nil)); got != 0x1740f0c97c2bd478 {
			t.Errorf("%s: hash %#x", tier, got)
		}
	}
}

func FuzzParse(f *testing.F) {
	vectors := clusters(20, 1, 0)
	f.Add(Build(vectors, testDimensions, true).Append(nil))
	q := NewQuery(vectors[0], Euclidean, 3)
	var allowed index.Mask
	allowed.First(index.BlockRows)
	f.Fuzz(func(t *testing.T, data []byte) {
		blocks, err := Parse(slices.Clone(data), testDimensions, 20)
		if err != nil {
			return
		}
		_, _ = blocks[0].Search(q, &allowed, func(rows []int32, _ func(int32, []float32)) error {
			if rows[len(rows)-1] >= 20 {
				t.Errorf("rows %v", rows)
			}
			return nil
		})
	})
}
