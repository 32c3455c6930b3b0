package transport

import "context"

// Decoding tells a client how to decode the stored pages of a result. It is for programs that write the rows in another
// format at once.
type Decoding struct {
	// Recycle decodes into format.Recycled. The caller must not refer to a value, such as a string, after it has
	// released its batch.
	Recycle bool

	// Unexpanded allows batches with the column types of format.DecodeUnexpanded instead of the result's types.
	Unexpanded bool

	// AlsoFiltered extends Unexpanded to the blocks of which only some rows are wanted. Their dictionaries then have
	// the values of the other rows too.
	AlsoFiltered bool

	// WholeBlocks delivers each decoded block as one batch, however large it is.
	WholeBlocks bool
}

type decodingKey struct{}

// WithDecoding returns a context whose queries decode their result pages with the options d.
func WithDecoding(ctx context.Context, d Decoding) context.Context {
	return context.WithValue(ctx, decodingKey{}, d)
}

// DecodingOf returns the page decoding options that WithDecoding has stored in ctx, or the zero value.
func DecodingOf(ctx context.Context) Decoding {
	d, _ := ctx.Value(decodingKey{}).(Decoding)
	return d
}
