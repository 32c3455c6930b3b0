package thrift

import (
	"bytes"
	"context"
	"errors"
	"iter"

	"github.com/apache/thrift/lib/go/thrift"
)

// maxSkippedDepth limits the nesting of a value that is skipped.
const maxSkippedDepth = 17

// noContext is passed to the protocol, which ignores it.
var noContext = context.Background()

// A compactReader reads the Thrift compact protocol with the decoder that arrow-go uses, so both see the same fields.
// After its first error, it returns only zeros.
type compactReader struct {
	protocol *thrift.TCompactProtocol
	err      error
}

func newCompactReader(in thrift.TTransport) *compactReader {
	return &compactReader{protocol: thrift.NewTCompactProtocolConf(in, nil)}
}

// newFooterReader also returns the unread rest of the footer.
func newFooterReader(footer []byte) (_ *compactReader, rest *bytes.Buffer) {
	rest = bytes.NewBuffer(footer)
	return newCompactReader(&thrift.TMemoryBuffer{Buffer: rest}), rest
}

func (t *compactReader) fail(why string) {
	if t.err == nil {
		t.err = errors.New(why)
	}
}

// fields yields the id and the kind of each field, until the end of the struct or an error.
// The caller reads or skips each value.
func (t *compactReader) fields() iter.Seq2[int16, thrift.TType] {
	return func(yield func(int16, thrift.TType) bool) {
		t.protocol.ReadStructBegin(noContext)
		defer t.protocol.ReadStructEnd(noContext)
		for t.err == nil {
			_, kind, id, err := t.protocol.ReadFieldBegin(noContext)
			t.err = err
			if err != nil || kind == thrift.STOP || !yield(id, kind) {
				return
			}
		}
	}
}

func (t *compactReader) i32() (v int32) {
	if t.err == nil {
		v, t.err = t.protocol.ReadI32(noContext)
	}
	return v
}

func (t *compactReader) text() (s string) {
	if t.err == nil {
		s, t.err = t.protocol.ReadString(noContext)
	}
	return s
}

// list reads a Thrift list header, and returns the element count.
func (t *compactReader) list() (n int) {
	if t.err == nil {
		_, n, t.err = t.protocol.ReadListBegin(noContext)
	}
	return n
}

func (t *compactReader) skip(kind thrift.TType) {
	if t.err == nil {
		t.err = thrift.Skip(noContext, t.protocol, kind, maxSkippedDepth)
	}
}
