package format

import (
	"cmp"
	"context"
	"io"
	"slices"

	"github.com/tarnlake/tarn/format/codec"
)

// Nearby byte ranges are coalesced into one read, because an extra read costs more than the bytes between them.
const (
	fetchGap = 64 << 10 // largest gap between two spans of one read, in bytes
	fetchMax = 16 << 20 // largest coalesced read, in bytes
)

// prefetchFile is a file that supports prefetching.
type prefetchFile interface{ WillNeed(off, n int64) }

// Expect prefetches the given columns of a block. If the reader's file has a method WillNeed(off, n int64), Expect
// calls it for the uncached pages; the method should start to read and return without waiting. Expect itself reads
// nothing and allocates no page, so it skips columns whose metadata is not loaded yet.
func (r *Reader) Expect(block int, fieldIDs []int32) {
	file, ok := r.file.(prefetchFile)
	if !ok || block < 0 || block >= r.Blocks() {
		return
	}

	var spans []fileSpan
	for _, id := range fieldIDs {
		place, ok := r.columns.find(id)
		if !ok {
			continue
		}
		m := r.metas[place].Load()
		if m == nil {
			continue
		}
		p := &m.pages[block]
		if p.isFramed() || r.cache.has(p.off) {
			continue
		}
		spans = append(spans, p.fileSpan)

		dictionary, ok := m.dictionarySpan()
		needsDictionary := ok && p.encodings.Has(codec.Shared)
		if needsDictionary && !r.cache.has(dictionary.off) {
			spans = append(spans, dictionary)
		}
	}

	prefetchSpans(file, spans)
}

// prefetchSpans issues prefetch hints for byte ranges, merging adjacent ranges.
func prefetchSpans(file prefetchFile, spans []fileSpan) {
	for order := orderByOffset(spans); len(order) > 0; {
		n, end := coalesceSpans(spans, order)
		start := spans[order[0]].off
		file.WillNeed(int64(start), int64(end-start))
		order = order[n:]
	}
}

// fetchApart reads byte ranges like fetch, from a file that supports prefetching. Each range gets a separate
// allocation, while prefetching still coalesces the disk reads.
func fetchApart(ctx context.Context, file io.ReaderAt, ahead prefetchFile, spans []fileSpan) ([][]byte, error) {
	if len(spans) > 1 {
		prefetchSpans(ahead, spans)
	}
	out := make([][]byte, len(spans))
	for _, i := range orderByOffset(spans) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		out[i] = make([]byte, spans[i].len)
		if err := readFull(file, out[i], int64(spans[i].off)); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// orderByOffset returns the indexes of byte ranges, sorted by file offset.
func orderByOffset(spans []fileSpan) []int {
	order := make([]int, len(spans))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(spans[a].off, spans[b].off) })
	return order
}

// fetch reads the given byte ranges and returns them in the same order. It coalesces nearby reads, and does not verify
// checksums.
func fetch(ctx context.Context, file io.ReaderAt, spans []fileSpan) ([][]byte, error) {
	order := orderByOffset(spans)
	out := make([][]byte, len(spans))
	for len(order) > 0 {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		n, end := coalesceSpans(spans, order)
		start := spans[order[0]].off
		b := make([]byte, end-start)
		if err := readFull(file, b, int64(start)); err != nil {
			return nil, err
		}
		for _, i := range order[:n] {
			s := spans[i]
			out[i] = b[s.off-start:][:s.len:s.len]
		}
		order = order[n:]
	}

	return out, nil
}

// coalesceSpans returns how many leading byte ranges can be coalesced into one read, and that read's end offset.
func coalesceSpans(spans []fileSpan, order []int) (n int, end uint64) {
	start := spans[order[0]].off
	end = spans[order[0]].end()
	for n = 1; n < len(order); n++ {
		next := spans[order[n]]
		if next.off > end+fetchGap || next.end() > start+fetchMax {
			break
		}
		end = max(end, next.end())
	}
	return n, end
}
