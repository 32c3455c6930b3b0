package s3

import (
	"encoding/base64"
	"encoding/xml"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

const maxKeys = 1000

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

	// Pin is an opaque value of digits and "@" that the Bucket gets back with the next page, so that it can list the same
	// snapshot. It is lost if a ListObjects client continues from the last key instead of NextMarker.
	Pin string

	Objects []Info
	Full    bool   // there are more keys than fit
	Last    string // the last key or common prefix

	prefixes []string
	count    int
}

// Offer proposes a key for the listing page, and reports whether the caller must add its object. It returns false if the page
// is full, or the key is filtered out or rolled up into a common prefix.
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

// Enter reports whether the listing page needs the individual keys below a directory prefix. If the directory is rolled up into
// a common prefix, Enter lists that prefix itself.
func (p *Page) Enter(dir string) bool {
	if p.Full || dir < p.After && !strings.HasPrefix(p.After, dir) {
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

type listEntry struct {
	Key, LastModified, ETag string
	Size                    int64
	StorageClass            string
}

type commonPrefix struct{ Prefix string }

type listResult struct {
	XMLName      xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ListBucketResult"`
	Name, Prefix string
	Delimiter    string `xml:",omitempty"`
	EncodingType string `xml:",omitempty"`
	MaxKeys      int
	IsTruncated  bool

	Marker     *string // of ListObjects
	NextMarker string  `xml:",omitempty"`

	KeyCount              *int   // of ListObjectsV2
	StartAfter            string `xml:",omitempty"`
	ContinuationToken     string `xml:",omitempty"`
	NextContinuationToken string `xml:",omitempty"`

	Contents       []listEntry
	CommonPrefixes []commonPrefix
}

// serveList answers ListObjects and ListObjectsV2.
func serveList(w http.ResponseWriter, r *http.Request, name string, b Bucket) error {
	query := r.URL.Query()
	p, err := pageOf(query)
	if err == nil && p.Max > 0 {
		err = b.List(r.Context(), p)
	}
	if err != nil {
		return err
	}

	out := listResult{Name: name, EncodingType: query.Get("encoding-type"), MaxKeys: p.Max, IsTruncated: p.Full}
	text := func(s string) string {
		if out.EncodingType == "" {
			return s
		}
		return escape(s, "/")
	}
	out.Prefix = text(p.Prefix)
	out.Delimiter = text(p.Delimiter)
	for _, o := range p.Objects {
		out.Contents = append(out.Contents, listEntry{text(o.Key), stamp(o.Modified), o.quotedETag(), o.Size, o.storageClass()})
	}
	for _, prefix := range p.prefixes {
		out.CommonPrefixes = append(out.CommonPrefixes, commonPrefix{text(prefix)})
	}

	if !isV2(query) {
		out.Marker = new(text(query.Get("marker")))
		if p.Full {
			out.NextMarker = text(p.marker())
		}
		return writeXML(w, out)
	}
	out.KeyCount = &p.count
	out.StartAfter = text(query.Get("start-after"))
	out.ContinuationToken = query.Get("continuation-token")
	if p.Full {
		out.NextContinuationToken = base64.RawURLEncoding.EncodeToString([]byte(p.marker()))
	}
	return writeXML(w, out)
}

// marker returns the pagination marker: the last key plus the listing's snapshot token (Pin). It sorts directly after that key.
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

func isV2(query url.Values) bool { return query.Get("list-type") == "2" }

func pageOf(query url.Values) (*Page, error) {
	p := &Page{Prefix: query.Get("prefix"), Delimiter: query.Get("delimiter"), Max: maxKeys}
	if encoding := query.Get("encoding-type"); encoding != "" && encoding != "url" {
		return nil, Errorf(InvalidArgument, "invalid encoding-type %.40q: only url is supported", encoding)
	}
	if text := query.Get("max-keys"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil || n < 0 {
			return nil, Errorf(InvalidArgument, "max-keys %.40q is not a non-negative integer", text)
		}
		p.Max = min(n, maxKeys)
	}
	if !isV2(query) {
		p.resume(query.Get("marker"))
		return p, nil
	}

	p.After = query.Get("start-after")
	if token := query.Get("continuation-token"); token != "" {
		text, err := base64.RawURLEncoding.DecodeString(token)
		p.resume(string(text))
		if err != nil {
			return nil, Errorf(InvalidArgument, "the continuation token is not valid")
		}
	}
	return p, nil
}
