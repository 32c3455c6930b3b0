package transport

import (
	"cmp"
	"context"
	"net/url"
	"strings"
	"unicode"

	"google.golang.org/grpc/metadata"
)

// LabelHeader has the label of a call in the query log. It is percent-encoded, because headers are ASCII.
const LabelHeader = "tarn-label"

// maxLabel is the length in bytes at which a label is truncated.
const maxLabel = 128

// EncodeLabel returns the value of LabelHeader for a label.
func EncodeLabel(label string) string { return url.PathEscape(cleanLabel(label)) }

// LabelOf returns the label of an incoming call, or "". A value that is not percent-encoded is taken as it is.
func LabelOf(ctx context.Context) string {
	label := cmp.Or(metadata.ValueFromIncomingContext(ctx, LabelHeader)...)
	if decoded, err := url.PathUnescape(label); err == nil {
		label = decoded
	}
	return cleanLabel(label)
}

// cleanLabel returns a label as short, valid UTF-8 without control characters.
func cleanLabel(label string) string {
	label = strings.ToValidUTF8(strings.Clone(label[:min(len(label), maxLabel)]), "")
	return strings.Join(strings.FieldsFunc(label, unicode.IsControl), " ")
}
