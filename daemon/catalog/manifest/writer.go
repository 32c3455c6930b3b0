package manifest

import "slices"

// fileBytes is the uncompressed size at which a Writer starts another manifest.
const fileBytes = 16 << 20

// Writer derives the next Set. It does no I/O, and its result depends only on its inputs. It is not safe for concurrent
// use.
//
// Space is reclaimed as in a log-structured file system (Rosenblum and Ousterhout, 1992): while less than half of the
// bytes are in use, the pages of the oldest manifests are written again, and these manifests leave the set.
type Writer struct {
	// StepBytes, unless it is 0, is the uncompressed size of the pages from which the writer is full.
	StepBytes int64

	added          int64 // uncompressed size of all pages
	span           manifestSpan
	horizon        int // pages of older manifests must be written again
	cleaningCredit int64
	openFile       fileBuilder
	bytes          int64           // uncompressed size of the open manifest
	spans          []*manifestSpan // the spans that end with the open manifest; seal gives them their files
	codec          Codec
}

// NewWriter begins the set that follows s, in the store of s or else in the given store. live is the sum of Ref.Bytes
// over all subtrees that are still in use.
func (s Set) NewWriter(store Keeper, live int64) *Writer {
	h := &manifestHistory{store}
	if s.span != nil {
		h = s.span.manifestHistory
	}
	l := s.Listing()
	w := &Writer{span: manifestSpan{h, l.First, slices.Clip(l.Files)}, horizon: l.First}

	total := int64(0)
	for _, f := range l.Files {
		total += f.Bytes
	}
	if total <= 2*live {
		return w
	}

	// Cleaning twice the bytes that became garbage keeps pace with it, at a cost that follows the change.
	w.cleaningCredit = s.cleaningCredit + 2*(s.liveBytes-live)
	for _, f := range l.Files {
		if f.Bytes > w.cleaningCredit {
			break
		}
		w.cleaningCredit -= f.Bytes
		w.horizon++
	}
	return w
}

// cleanBytes limits the manifests that Clean rewrites, because commands wait for it.
const cleanBytes = 2 * fileBytes

// Clean makes the oldest manifests leave the set, however much of them is in use. Call it before Keeps.
func (w *Writer) Clean() {
	for left := int64(cleanBytes); left > 0 && w.horizon < w.span.end(); w.horizon++ {
		left -= w.span.files[w.horizon-w.span.first].Bytes
	}
}

// CleanBefore is Clean for all manifests with a number below first, whatever their size.
func (w *Writer) CleanBefore(first int) { w.horizon = max(w.horizon, min(first, w.span.end())) }

// Keeps reports whether a subtree can stay in its manifests.
func (w *Writer) Keeps(r *Ref) bool { return !r.IsZero() && r.oldest >= w.horizon }

// IsFull reports whether the subtrees that are only in memory should wait for the next Writer.
func (w *Writer) IsFull() bool { return w.StepBytes > 0 && w.added >= w.StepBytes }

// Add writes a page, which refers to the given subtrees. The page can be read after Finish.
func (w *Writer) Add(code func(*Codec), subtrees ...*Ref) Ref {
	w.codec.buf = w.codec.buf[:0]
	code(&w.codec)
	page := w.openFile.add(w.codec.buf)
	r := Ref{file: w.span.end(), page: page, oldest: w.span.end(), bytes: int64(len(w.codec.buf))}
	w.bytes += r.bytes
	w.added += r.bytes
	for _, sub := range subtrees {
		r.oldest = min(r.oldest, sub.oldest)
		r.bytes += sub.bytes
	}

	r.span = &manifestSpan{manifestHistory: w.span.manifestHistory, first: r.oldest}
	w.spans = append(w.spans, r.span)
	if w.bytes >= fileBytes {
		w.seal()
	}
	return r
}

// seal completes the open manifest. It pins the manifest before the store holds it, so that Sweep cannot drop it.
func (w *Writer) seal() {
	if len(w.spans) == 0 {
		return
	}
	name, content := w.openFile.finish()
	w.span.files = append(w.span.files, File{name, w.bytes})
	for _, s := range w.spans {
		s.files = w.span.files[s.first-w.span.first:]
		s.store.pin(s)
	}
	w.span.store.hold(name, content)

	w.openFile = fileBuilder{}
	w.bytes = 0
	w.spans = nil
}

// Finish returns the set of manifests that the given subtrees need.
func (w *Writer) Finish(subtrees ...*Ref) (next Set) {
	w.seal()
	next.cleaningCredit = w.cleaningCredit
	oldest := w.span.end()
	for _, sub := range subtrees {
		oldest = min(oldest, sub.oldest)
		next.liveBytes += sub.bytes
	}
	next.span = w.span.subspan(oldest, w.span.end())
	return next
}
