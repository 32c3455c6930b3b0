package ivf

import (
	"bytes"
	"math"
	"math/rand/v2"

	"github.com/tarnlake/tarn/format/kern"
)

// Settings of k-means.
const (
	samplesPerList = 32
	minSamples     = 256
	iterations     = 8
)

// Build returns the index of a block. vectors has an element for each row, which is nil for a null; the index does not
// retain them. Without clustered, the index has one list, which is faster to build and slower to search.
func Build(vectors [][]float32, dimensions int, clustered bool) *Block {
	b := newBlockBuilder(vectors, widthOf(dimensions))
	if len(b.present) == 0 {
		return &b.Block
	}

	lists := 1
	if clustered && len(b.present) > 2*probedRows { // otherwise a search would probe most lists
		lists = int(math.Sqrt(float64(len(b.present))))
	}
	b.train(lists)
	b.fill(func(_ uint16, direction []float32) int { return b.nearest(direction) })
	return new(b.Block)
}

// Matches reports whether the index has the codes of exactly these vectors. It does not repeat the clustering.
func (b *Block) Matches(vectors [][]float32) bool {
	fresh := newBlockBuilder(vectors, b.width)
	if len(b.lists) == 0 {
		return len(fresh.present) == 0
	}

	fresh.centroids = b.centroids
	fresh.lists = make([]invertedList, len(b.lists))
	listOf := make([]int, len(vectors))
	for i, l := range b.lists {
		for _, row := range b.rows[l.start:l.end] {
			listOf[row] = i
		}
	}
	fresh.fill(func(row uint16, _ []float32) int { return listOf[row] })
	return bytes.Equal(fresh.Append(nil), b.Append(nil))
}

func newBlockBuilder(vectors [][]float32, width int) *blockBuilder {
	b := &blockBuilder{Block: Block{width: width}, rotation: newRandomRotation(width), vectors: vectors}
	for row, v := range vectors {
		if v != nil {
			b.present = append(b.present, uint16(row))
		}
	}
	return b
}

// blockBuilder clusters and encodes the vectors of one block.
type blockBuilder struct {
	Block
	rotation *randomRotation
	vectors  [][]float32
	present  []uint16 // the rows that are not null
}

// train sets the centroids by Lloyd's algorithm, on one random row from each stratum of the block.
func (b *blockBuilder) train(lists int) {
	samples := make([][]float32, min(len(b.present), max(lists*samplesPerList, minSamples)))
	random := rand.NewPCG(0, 0)
	stratum := uint64(len(b.present) / len(samples))
	for i := range samples {
		start := i * len(b.present) / len(samples)
		row := b.present[start+int(random.Uint64()%stratum)]
		samples[i] = make([]float32, b.width)
		b.rotation.direction(samples[i], b.vectors[row])
	}

	b.lists = make([]invertedList, lists)
	for i := range lists {
		b.centroids = append(b.centroids, samples[i*len(samples)/lists]...)
	}
	for range iterations {
		b.moveCentroids(samples)
	}
}

// moveCentroids moves each centroid to the mean of its samples. A centroid without samples stays.
func (b *blockBuilder) moveCentroids(samples [][]float32) {
	sums := make([]float32, len(b.centroids))
	counts := make([]float32, len(b.lists))
	for _, v := range samples {
		nearest := b.nearest(v)
		counts[nearest]++
		for i, x := range v {
			sums[nearest*b.width+i] += x
		}
	}
	for i, sum := range sums {
		if n := counts[i/b.width]; n > 0 {
			b.centroids[i] = sum / n
		}
	}
}

func (b *blockBuilder) nearest(v []float32) (best int) {
	least := float32(math.Inf(1))
	for i := range b.lists {
		if d := kern.SquaredDistance(v, b.centroid(i)); d < least {
			least = d
			best = i
		}
	}
	return best
}

// encodedVector is an encoded vector.
type encodedVector struct {
	codeFactors
	row  uint16
	code []uint64
}

// fill encodes all vectors, and stores them by list.
func (b *blockBuilder) fill(listOf func(row uint16, direction []float32) int) {
	words := b.width / 64
	entries := make([][]encodedVector, len(b.lists))
	codes := make([]uint64, len(b.present)*words)
	direction := make([]float32, b.width)
	for i, row := range b.present {
		e := encodedVector{row: row, code: codes[i*words:][:words]}
		e.norm = float32(b.rotation.direction(direction, b.vectors[row]))
		nearest := listOf(row, direction)
		e.encode(direction, b.centroid(nearest))
		entries[nearest] = append(entries[nearest], e)
	}
	for i := range b.lists {
		b.lists[i] = b.appendList(entries[i])
	}
}

func (e *encodedVector) encode(direction, centroid []float32) {
	var absolute float32
	for i, x := range direction {
		bits := math.Float32bits(x - centroid[i])
		e.code[i/64] |= uint64(^bits>>31) << (i % 64)
		absolute += math.Float32frombits(bits &^ (1 << 31))
	}
	if squared := kern.SquaredDistance(direction, centroid); absolute > 0 {
		e.residual = sqrt(squared)
		e.scale = squared / absolute
	}
}

func (b *blockBuilder) appendList(entries []encodedVector) invertedList {
	words := b.width / 64
	start := len(b.rows)
	padded := (len(entries) + 7) &^ 7
	b.rows = append(b.rows, make([]uint16, padded)...)
	b.factors = append(b.factors, make([]codeFactors, padded)...)
	b.codes = append(b.codes, make([]kern.CodeGroup, padded/8*words)...)

	l := invertedList{start: uint32(start), end: uint32(start + len(entries)), minNorm: math.MaxFloat32}
	for i, e := range entries {
		at := start + i
		b.rows[at] = e.row
		b.factors[at] = e.codeFactors
		for w, word := range e.code {
			b.codes[at/8*words+w][at%8] = word
		}
		l.minNorm = min(l.minNorm, e.norm)
		l.maxNorm = max(l.maxNorm, e.norm)
	}
	return l
}
