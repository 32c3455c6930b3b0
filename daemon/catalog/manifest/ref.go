package manifest

import "fmt"

// Ref refers to a page, and through it to the pages of a subtree. The zero value refers to nothing.
type Ref struct {
	span   *manifestSpan // the manifests from oldest to file
	file   int           // manifest number
	page   int
	oldest int   // lowest manifest number in the subtree
	bytes  int64 // uncompressed size of the subtree's pages
}

// IsZero reports whether r refers to nothing.
func (r *Ref) IsZero() bool { return r.span == nil }

// Bytes returns the uncompressed size of the subtree's pages.
func (r *Ref) Bytes() int64 { return r.bytes }

// Code encodes or decodes the reference.
func (r *Ref) Code(c *Codec) {
	Int(c, &r.file)
	Int(c, &r.page)
	Int(c, &r.oldest)
	Int(c, &r.bytes)
	if !c.decoding {
		return
	}

	s := c.within
	inRange := s != nil && s.first <= r.oldest && r.oldest <= r.file && r.file < s.end()
	if !c.Require(inRange) {
		return
	}
	sharesSpan := c.last != nil && c.last.first == r.oldest && c.last.end() == r.file+1
	if !sharesSpan {
		c.last = s.subspan(r.oldest, r.file+1)
	}
	r.span = c.last
}

// pageKey identifies a decoded page in the cache.
type pageKey struct {
	history *manifestHistory
	file    int
	page    int
	oldest  int
	kind    any
}

// Read returns the value that decode makes of the page, from the cache if possible. kind is comparable, and
// distinguishes the decoders. If no disk and no node has an intact copy, Read calls Config.Fatal.
func (r *Ref) Read(kind any, decode func(*Codec) any) any {
	return r.span.store.decodedPage(r, kind, decode)
}

func (s *Store) decodedPage(r *Ref, kind any, decode func(*Codec) any) (value any) {
	key := pageKey{r.span.manifestHistory, r.file, r.page, r.oldest, kind}
	if value, ok := s.cache.Get(key); ok {
		return value
	}

	name := r.span.files[r.file-r.span.first].Name
	page := s.mustRead(name, key.page)
	c := &Codec{buf: page, memory: len(page), within: r.span}
	if err := c.decode(func(c *Codec) { value = decode(c) }); err != nil {
		s.cfg.Fatal(fmt.Errorf("manifest %s, page %d: %w", name, key.page, err))
	}
	s.cache.Put(key, value, int64(c.memory))
	return value
}
