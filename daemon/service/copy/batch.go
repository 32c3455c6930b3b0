package copy

import (
	"bytes"
	"errors"
	"io"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/contain"
)

// Limits of a batch. Small objects are fetched whole and concurrently, because their cost is the latency of a request.
const (
	smallBytes   = 1 << 20  // of one small object
	fetchedBytes = 16 << 20 // of all small objects
	batchBytes   = 1 << 30  // of all objects, unless there is only one
	fetchers     = 8
)

// batch has the objects that are read together, and committed together.
type batch struct {
	*transfer
	urls    []string // in order
	objects map[string]object
	fetched map[string][]byte
}

// nextBatch returns a batch with at least one of the first objects, and the remaining objects.
func (n *transfer) nextBatch(objects []object) (_ *batch, rest []object, _ error) {
	b := &batch{transfer: n, objects: map[string]object{}, fetched: map[string][]byte{}}
	requests, failed := contain.WithContext(n.ctx)
	requests.SetLimit(fetchers)
	var small, total int64
	for _, o := range objects {
		if small >= fetchedBytes || (total > 0 && total+o.size > batchBytes) || (total > 0 && failed.Err() != nil) {
			break
		}
		url := b.add(o)
		total += o.size
		if o.size <= smallBytes {
			small += o.size
			content := make([]byte, o.size)
			b.fetched[url] = content
			requests.Go(func() error { return n.fetch(o, content) })
		}
	}
	return b, objects[len(b.urls):], requests.Wait()
}

func (b *batch) add(o object) (url string) {
	url = b.urlOf(o.key)
	b.urls = append(b.urls, url)
	b.objects[url] = o
	return url
}

func (n *transfer) fetch(o object, content []byte) error {
	f, err := n.open(o)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.ReadFull(io.NewSectionReader(f, 0, o.size), content)
	return err
}

// reading returns options that make package source read the objects of the batch.
func (b *batch) reading(opts source.Options) source.Options {
	opts.Memory = source.Reservation(b.bytes)
	opts.Open = func(url string) (source.File, error) {
		if content := b.fetched[url]; content != nil {
			return fetchedFile{bytes.NewReader(content)}, nil
		}
		return b.open(b.objects[url])
	}
	return opts
}

// revealsTypes reports whether an object has rows or declares its types. It is true after an error, which the load
// reports.
func (b *batch) revealsTypes(opts source.Options) bool {
	return slices.ContainsFunc(b.urls, func(url string) bool {
		src, err := source.Open(b.ctx, url, b.reading(opts))
		if err != nil {
			return !errors.Is(err, source.ErrEmpty)
		}
		defer src.Close()
		hasNoType := func(c source.SampledColumn) bool { return c.Type.ID() == arrow.NULL }
		if !slices.ContainsFunc(src.SampledColumns(), hasNoType) {
			return true
		}
		for range src.Batches() {
			return true
		}
		return false
	})
}

type fetchedFile struct{ *bytes.Reader }

func (fetchedFile) Close() error { return nil }
