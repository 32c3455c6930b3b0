package s3

import (
	"regexp"
	"strings"
)

// Page is one page of a listing. A Bucket offers keys in ascending order until it is Full:
//
//	for _, key := range keys {
//		if page.Offer(key) {
//			page.Objects = append(page.Objects, infoOf(key))
//		}
//	}
type Page struct {
	Prefix, Delimiter string
	After             string // only keys and common prefixes above it are listed
	Max               int

	// Pin is an opaque value of digits and "@" that the Bucket gets back with the next page, so that it can list the
	// same snapshot. It is lost if a ListObjects client continues from the last key instead of NextMarker.
	Pin string

	Objects []Info
	Full    bool   // there are more keys than fit
	Last    string // the last key or common prefix

	prefixes []string
	count    int
}

// Offer proposes a key for the listing page, and reports whether the caller must add its object. It returns false if
// the page is full, or the key is filtered out or rolled up into a common prefix.
func (p *Page) Offer(key string) bool {
	if !strings.HasPrefix(key, p.Prefix) {
		return false
	}
	name, common := p.entryOf(key)
	if name <= p.After || name == p.Last || p.Full {
		return false
	}
	if p.count == p.Max {
		p.Full = true
		return false
	}

	p.count++
	p.Last = name
	if common {
		p.prefixes = append(p.prefixes, name)
	}
	return !common
}

// Enter reports whether the listing page needs the individual keys below a directory prefix. If the directory is rolled
// up into a common prefix, Enter lists that prefix itself.
func (p *Page) Enter(dir string) bool {
	if p.Full || (dir < p.After && !strings.HasPrefix(p.After, dir)) {
		return false
	}
	if !strings.HasPrefix(dir, p.Prefix) {
		return strings.HasPrefix(p.Prefix, dir)
	}
	if _, common := p.entryOf(dir); common {
		return p.Offer(dir)
	}
	return true
}

// entryOf returns the listing entry for a key: the key itself, or the common prefix that it is rolled up into.
func (p *Page) entryOf(key string) (name string, common bool) {
	i := strings.Index(key[len(p.Prefix):], p.Delimiter)
	if p.Delimiter == "" || i < 0 {
		return key, false
	}
	return key[:len(p.Prefix)+i+len(p.Delimiter)], true
}

// marker returns the pagination marker: the last key plus the listing's snapshot token (Pin). It sorts directly after
// that key.
func (p *Page) marker() string {
	if p.Pin == "" {
		return p.Last
	}
	return p.Last + "!" + p.Pin
}

var pinned = regexp.MustCompile(`(?s)^(.*)!([0-9@]{1,40})$`)

// resume sets the page's start key and snapshot token (Pin) from a pagination marker.
func (p *Page) resume(marker string) {
	p.After = marker
	if parts := pinned.FindStringSubmatch(marker); parts != nil {
		p.After = parts[1]
		p.Pin = parts[2]
	}
}
