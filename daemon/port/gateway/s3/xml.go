package s3

import (
	"crypto/md5"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/tarnlake/tarn/api/wire"
)

const (
	xmlHeader = xml.Header
	namespace = "http://s3.amazonaws.com/doc/2006-03-01/"
)

// document builds an XML response. It is many times faster than encoding/xml, which matters for listings.
type document struct {
	root  string
	bytes []byte
}

func newDocument(root string) *document {
	return &document{root, []byte(xmlHeader + "<" + root + ` xmlns="` + namespace + `">`)}
}

// newPlainDocument is newDocument for the responses that have no namespace in S3.
func newPlainDocument(root string) *document {
	return &document{root, []byte(xmlHeader + "<" + root + ">")}
}

func (d *document) open(name string) { d.bytes = append(append(append(d.bytes, '<'), name...), '>') }
func (d *document) close(name string) {
	d.bytes = append(append(append(d.bytes, '<', '/'), name...), '>')
}

// characters adds escaped text. Quotes are &quot;, as in S3, because DuckDB and some other clients understand no other
// form.
func (d *document) characters(text string) {
	plain := 0 // start of the bytes that need no escape
	for i := range len(text) {
		var entity string
		switch c := text[i]; {
		case c > '>':
			continue
		case c == '"':
			entity = "&quot;"
		case c == '&':
			entity = "&amp;"
		case c == '<':
			entity = "&lt;"
		case c == '>':
			entity = "&gt;"
		case c < ' ':
			entity = "&#" + strconv.Itoa(int(c)) + ";"
		default:
			continue
		}
		d.bytes = append(append(d.bytes, text[plain:i]...), entity...)
		plain = i + 1
	}
	d.bytes = append(d.bytes, text[plain:]...)
}

func (d *document) text(name, text string) {
	d.open(name)
	d.characters(text)
	d.close(name)
}

// optional adds an element unless its text is empty.
func (d *document) optional(name, text string) {
	if text != "" {
		d.text(name, text)
	}
}

func (d *document) number(name string, n int64) {
	d.open(name)
	d.bytes = strconv.AppendInt(d.bytes, n, 10)
	d.close(name)
}

func (d *document) flag(name string, isSet bool) { d.text(name, strconv.FormatBool(isSet)) }

// time adds a time in whole seconds, to match the header Last-Modified.
func (d *document) time(name string, t time.Time) {
	d.open(name)
	d.bytes = t.UTC().AppendFormat(d.bytes, time.RFC3339)
	d.bytes = append(d.bytes[:len(d.bytes)-1], ".000Z"...)
	d.close(name)
}

func (d *document) etag(etag string) {
	d.bytes = append(d.bytes, "<ETag>&quot;"...)
	d.characters(etag)
	d.bytes = append(d.bytes, "&quot;</ETag>"...)
}

func (d *document) checksum(c wire.Checksum) {
	d.optional("Checksum"+c.Algorithm, c.Value)
	d.optional("ChecksumType", c.Type)
}

func (d *document) owner(name, id, displayName string) {
	d.open(name)
	d.text("ID", id)
	d.text("DisplayName", displayName)
	d.close(name)
}

// send completes the document, and writes it as a successful response.
func (d *document) send(w http.ResponseWriter) error {
	d.sendWith(w, http.StatusOK)
	return nil
}

func (d *document) sendWith(w http.ResponseWriter, status int) {
	d.close(d.root)
	w.Header().Set("Content-Type", "application/xml")
	w.Header().Set("Content-Length", strconv.Itoa(len(d.bytes)))
	w.WriteHeader(status)
	_, _ = w.Write(d.bytes) // the client may have left
}

// sendXML writes a value of a type that readXML also reads.
func (q *Request) sendXML(root string, v any) error {
	q.w.Header().Set("Content-Type", "application/xml")
	_, _ = io.WriteString(q.w, xmlHeader) // the client may have left
	_ = xml.NewEncoder(q.w).EncodeElement(v, xml.StartElement{Name: xml.Name{Space: namespace, Local: root}})
	return nil
}

// maxXMLBytes is enough for wire.MaxParts parts with the longest checksum.
const maxXMLBytes = 3 << 20

// readXML verifies the request's body and decodes it. It fails with errEmptyBody if there is none.
func (q *Request) readXML(v any) error {
	b, err := q.openBody()
	if err != nil {
		return err
	}
	return b.decode(v)
}

// readRequiredXML is readXML for the operations in which S3 treats an empty body as malformed.
func (q *Request) readRequiredXML(v any) error {
	err := q.readXML(v)
	if err == errEmptyBody {
		return errMalformedXML.hint("the request has no body")
	}
	return err
}

func (b *body) decode(v any) error {
	text, err := io.ReadAll(io.LimitReader(b, maxXMLBytes+1))
	if err != nil {
		return err
	}
	if len(text) > maxXMLBytes {
		return errXMLTooLong.with("MaxMessageLengthBytes", strconv.Itoa(maxXMLBytes))
	}
	sum := md5.Sum(text)
	if err := b.verify(hex.EncodeToString(sum[:])); err != nil {
		return err
	}
	if len(text) == 0 {
		return errEmptyBody
	}

	err = xml.Unmarshal(text, v)
	if _, is := errors.AsType[*Error](err); err != nil && !is {
		return errMalformedXML.hint("%.200v", err)
	}
	return err
}

// strict is embedded in the types of requests. It refuses the elements that the type does not have.
type strict struct {
	Unknown *unknownElement `xml:",any"`
}

type unknownElement struct{}

// UnmarshalXML implements xml.Unmarshaler.
func (*unknownElement) UnmarshalXML(_ *xml.Decoder, start xml.StartElement) error {
	return unsupported("the XML element "+shorten(start.Name.Local), "")
}

// repeated is a repeated element, with a limit on its memory.
type repeated[T any] []T

// UnmarshalXML implements xml.Unmarshaler.
func (r *repeated[T]) UnmarshalXML(d *xml.Decoder, start xml.StartElement) error {
	if len(*r) == wire.MaxParts {
		return errMalformedXML.hint("there are too many elements %s", start.Name.Local)
	}
	*r = append(*r, *new(T))
	return d.DecodeElement(&(*r)[len(*r)-1], &start)
}
