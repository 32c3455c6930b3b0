package manifest

import (
	"fmt"
	"slices"
)

// Set is the list of manifests of one catalog state, numbered in the order of their creation. It is immutable. The zero
// value is empty.
type Set struct {
	span           *manifestSpan // nil: no manifest was ever written
	liveBytes      int64         // bytes of the pages that were in use when the newest manifest was written
	cleaningCredit int64         // bytes of old manifests that the next Writer may clean
}

// Listing describes a Set in a Raft snapshot.
type Listing struct {
	First  int    `json:"first"` // number of Files[0]
	Live   int64  `json:"live"`
	Credit int64  `json:"credit"`
	Files  []File `json:"files,omitempty"`
}

// File describes a manifest.
type File struct {
	Name  string `json:"name"`
	Bytes int64  `json:"bytes"` // the size of all pages, before deduplication and compression
}

// manifestSpan is a range of consecutive manifests. Store.Sweep keeps their files while the span is reachable, so that
// a query can go on reading an old catalog state.
type manifestSpan struct {
	*manifestHistory
	first int
	files []File
}

// manifestHistory is a sequence of sets that follow from each other, so that equal numbers mean equal manifests.
type manifestHistory struct{ store Keeper }

// Keeper is a *Store, as a Set sees it. Through the concrete type, each package that mentions a catalog state would
// reach the generic types of disks and caches, and compile them again (docs/internals/build.md).
type Keeper interface {
	Content(name string) ([]byte, error)

	pin(*manifestSpan) *manifestSpan
	hold(name string, content []byte)
	decodedPage(r *Ref, kind any, decode func(*Codec) any) any
}

// subspan returns a pinned span with the manifests from first to end-1.
func (s *manifestSpan) subspan(first, end int) *manifestSpan {
	files := s.files[first-s.first : end-s.first]
	return s.store.pin(&manifestSpan{s.manifestHistory, first, files})
}

func (s *manifestSpan) end() int { return s.first + len(s.files) }

// Open returns the Set of a listing. It reads no file.
func (s *Store) Open(l Listing) (Set, error) {
	if i := slices.IndexFunc(l.Files, func(f File) bool { return !IsName(f.Name) }); i >= 0 {
		return Set{}, fmt.Errorf("%.50q is not the name of a manifest", l.Files[i].Name)
	}
	all := s.pin(&manifestSpan{&manifestHistory{s}, l.First, l.Files})
	return Set{span: all, liveBytes: l.Live, cleaningCredit: l.Credit}, nil
}

// Listing returns the description of the set. Do not change its files, because they are shared.
func (s Set) Listing() Listing {
	if s.span == nil {
		return Listing{}
	}
	return Listing{s.span.first, s.liveBytes, s.cleaningCredit, s.span.files}
}

// Names returns the file names, oldest first.
func (l Listing) Names() (names []string) {
	for _, f := range l.Files {
		names = append(names, f.Name)
	}
	return names
}

// Names returns the file names, oldest first.
func (s Set) Names() []string { return s.Listing().Names() }

// End returns the number that the next manifest gets.
func (s Set) End() int { return s.Listing().First + s.Len() }

// Len returns the number of manifests.
func (s Set) Len() int { return len(s.Listing().Files) }

// Each reads and verifies each manifest, and calls f with its content. It returns the first error.
func (s Set) Each(f func(name string, content []byte) error) error {
	for _, name := range s.Names() {
		content, err := s.span.store.Content(name)
		if err != nil {
			return err
		}
		if err := f(name, content); err != nil {
			return err
		}
	}
	return nil
}

// Verify returns an error unless the node has an intact copy of each manifest.
func (s Set) Verify() error { return s.Each(func(string, []byte) error { return nil }) }

// Decode is the function Decode for values that refer to pages of the set.
func (s Set) Decode(b []byte, code func(*Codec)) error {
	return (&Codec{buf: b, within: s.span}).decode(code)
}
