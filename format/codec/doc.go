// Package codec encodes columns of values into pages, and decodes them. Each encoding has its own source file.
//
// For example, a column of countries becomes a dictionary: the distinct values, and a code for each row. The codes are
// integers, so they are encoded again, as packed bits or as runs. An Encoder estimates the size of each alternative and
// chooses the cheapest.
//
// A page has the bytes of one column in one block. A node is one step of encoding, with its encoding, its shape (the
// kind of values) and their count. A buffer is a byte range that belongs to a node. Nodes are stored in preorder: the
// parts of a node, such as the codes of a dictionary, follow it. Encoding and shape define how many nodes and buffers
// belong to a node, so a decoder reads both lists once.
//
// The package is independent of segment files and schemas. The caller gets the values in the order in which they were
// put, with the same types.
//
// A page, little-endian:
//
//	offset  size    field
//	0       4       nodes
//	4       4       buffers
//	8       8       zero
//	16      16 × n  nodes: encoding u8, shape u8, zero u16, count u32, param u64
//	…       4 × b   buffer lengths
//	…               buffers, in order, each at the next multiple of its
//	                alignment (64 from 256 bytes up, else 8); gaps are zero
//
// The page ends with the last byte of its last buffer.
//
// # Invariants
//
//   - Every encoding is lossless. Floats keep their bits, including the payload of a NaN and the sign of zero.
//   - Encoding is deterministic. A page depends only on its values, the [Profile], and the column's [Memory] and
//     [SharedBuilder].
//   - Pages are untrusted input. A [Decoder] validates counts, codes and nesting depth, and charges the decoded values
//     to a memory budget.
//   - A view ([Ints], [Floats], [Text]) searches a page without decoding all of it. It is validated when it is opened,
//     so its searches cannot fail. Text also needs [Text.Check] first.
//   - The numbers of encodings and shapes are stored in files, and never change.
//
// # Files to read first
//
//   - codec.go lists the encodings and their limits.
//   - encoder.go and decoder.go write and read the nodes and buffers of a page.
//   - ints.go and strings.go choose among the encodings.
//   - runs.go is a short example of one encoding.
//   - view.go filters integers in their encoded form.
//
// A function named planX estimates the cost of encoding X, putX writes it, getX decodes it, and viewX opens a view.
// docs/internals/encodings.md explains the design.
package codec
