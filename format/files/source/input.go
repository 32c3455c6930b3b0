package source

import (
	"archive/zip"
	"bufio"
	"bytes"
	"compress/bzip2"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/source/pipe"
	"github.com/tarnlake/tarn/internal/contain"
)

// inputStream reads the bytes of a file or a stream, and detects compression, encoding and format.
type inputStream struct {
	name    string
	raw     *hashingReader // the bytes as they are in the file
	head    *bufio.Reader  // the same bytes after decompression
	at      io.ReaderAt    // nil for a stream
	size    int64          // or unknownSize
	read    atomic.Int64   // bytes taken so far
	why     string         // reason for the format
	noSpool bool           // no temporary copy may be written
	memory  Reservation
	onClose []func() error

	encoding Finding // zero for UTF-8 and for binary formats

	path     string       // of the file, or of the current member of its archive
	archive  *fileArchive // nil unless the file is one
	expanded int64        // see limitExpansion

	zip      *io.SectionReader // the last zip file that was opened
	zipFiles []*zip.File       // its members
}

const stdinName = "standard input"

// nameOf returns the name of a path in messages.
func nameOf(path string) string {
	if path == "-" {
		return stdinName
	}
	return path
}

// interruptible returns a reader whose reads fail when ctx is canceled, even while r is a pipe that blocks. The
// goroutine that reads r may block longer.
func interruptible(ctx context.Context, r io.Reader) *io.PipeReader {
	out, in := io.Pipe()
	go func() {
		err := contain.Call("reading a file", func() error {
			_, err := io.Copy(in, r)
			return err
		})
		in.CloseWithError(err)
	}()
	context.AfterFunc(ctx, func() { in.CloseWithError(ctx.Err()) })
	return out
}

func openFile(ctx context.Context, path string, opts Options) (*inputStream, error) {
	switch {
	case opts.Spooled[path] != nil:
		return newInputAt(opts.Spooled[path], opts.Name), nil
	case path == "-":
		return newInputStream(interruptible(ctx, os.Stdin), opts.Name, unknownSize), nil
	case opts.Open != nil:
		return openGiven(path, opts)
	}
	f, err := pipe.Open(ctx, path, opts.waiting)
	if err != nil && ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, fault.Errorf(fault.BadInput, "%w", err).
			WithHint("check the path; tarn reads files on this machine, not on the node")
	}

	info, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, err
	}
	if info.IsDir() {
		f.Close()
		return nil, fault.Errorf(fault.BadInput, "%s is a directory", opts.Name).
			WithHint("give the names of the files in it")
	}

	if !info.Mode().IsRegular() {
		r := interruptible(ctx, f)
		in := newInputStream(r, opts.Name, unknownSize)
		in.onClose = append(in.onClose, f.Close, r.Close)
		return in, nil
	}
	in := newInputStream(f, opts.Name, info.Size())
	in.onClose = append(in.onClose, f.Close)
	in.at = f
	return in, nil
}

func openGiven(path string, opts Options) (*inputStream, error) {
	f, err := opts.Open(path)
	if err != nil {
		return nil, err
	}
	in := newInputAt(f, opts.Name)
	in.onClose = append(in.onClose, f.Close)
	in.noSpool = true
	return in, nil
}

// newInputAt returns an input that does not close f.
func newInputAt(f File, name string) *inputStream {
	in := newInputStream(io.NewSectionReader(f, 0, f.Size()), name, f.Size())
	in.at = f
	return in
}

const unknownSize = -1

func newInputStream(r io.Reader, name string, size int64) *inputStream {
	in := &inputStream{name: name, size: size}
	in.raw = &hashingReader{r: r}
	in.head = bufio.NewReaderSize(&countingReader{in.raw, &in.read}, bufferBytes(size, 64<<10))
	return in
}

// bufferBytes returns the size of a file's read buffer. For a small file, a full buffer would cost more than its rows.
func bufferBytes(fileBytes, limit int64) int {
	const spare = 1 << 10 // so that a peek finds the end of the file
	if fileBytes <= 0 {
		return int(limit)
	}
	return int(min(fileBytes, limit-spare) + spare)
}

type countingReader struct {
	r io.Reader
	n *atomic.Int64
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.n.Add(int64(n))
	return n, err
}

func (in *inputStream) close() error { return in.closeFrom(0) }

// closeFrom calls and removes the functions of onClose from an index on.
func (in *inputStream) closeFrom(first int) error {
	var err error
	for _, f := range slices.Backward(in.onClose[first:]) {
		err = errors.Join(err, f())
	}
	in.onClose = in.onClose[:first]
	return err
}

// Formats are the values of Options.Format.
var Formats = []string{"csv", "tsv", "ndjson", "json", "parquet", "avro", "arrow", "xlsx", "lines"}

var extensions = map[string]string{
	".csv": "csv", ".tsv": "tsv", ".tab": "tsv", ".ndjson": "ndjson", ".jsonl": "ndjson", ".json": "json",
	".parquet": "parquet", ".pq": "parquet", ".avro": "avro", ".arrow": "arrow", ".arrows": "arrow", ".ipc": "arrow",
	".feather": "arrow",
}

// detect sets up decompression and returns the file format. It records the reason in in.why. Of an archive, it returns
// that of the first member.
func (in *inputStream) detect(path string, opts Options) (string, error) {
	in.path = path
	asked := opts.Format
	head, err := in.unpackAll()
	if err != nil {
		return "", err
	}
	if isZip(head) || isTar(head) {
		return in.openContainer(head, opts)
	}
	if asked == "xlsx" {
		return "", fault.Errorf(fault.BadInput, "%s: is not an Excel workbook", in.name).WithHint("omit --format")
	}

	if err := refuseUnsupported(in.name, head); err != nil {
		return "", err
	}
	if !isBinary(asked) && magicFormat(head) == "" && (asked != "" || !isBinary(formatByName(path))) {
		head, err = in.decode(head, opts.Encoding)
		if err != nil {
			return "", err
		}
	}

	if asked != "" {
		if !slices.Contains(Formats, asked) {
			return "", fault.Errorf(fault.InvalidArgument, "unknown input format %q%s",
				asked, fault.DidYouMean(asked, Formats)).
				WithHint("formats are %s", strings.Join(Formats, ", "))
		}
		in.why = "as asked"
		return asked, nil
	}

	if format := formatByName(path); format != "" {
		in.why = "by the file's name"
		return in.compare(format, head)
	}
	in.why = "by the first bytes"
	return in.sniff(head)
}

// formatByName returns the format of a file's extension, or "".
func formatByName(path string) string { return extensions[extensionOf(path)] }

// extensionOf returns the extension of a file, without that of its compression.
func extensionOf(path string) string {
	base := strings.ToLower(filepath.Base(path))
	for _, packed := range packedExtensions {
		base = strings.TrimSuffix(base, packed)
	}
	return filepath.Ext(base)
}

// maxPacked limits the layers of compression. Some files are compressed twice by mistake.
const maxPacked = 3

var packedExtensions = []string{".gz", ".zst", ".bz2", ".xz"}

// unpackAll removes the layers of compression, and returns the first bytes.
func (in *inputStream) unpackAll() ([]byte, error) {
	head, err := in.peek()
	for layers := 0; err == nil && layers < maxPacked && compression(head) != ""; layers++ {
		head, err = in.unpack(compression(head))
	}
	return head, err
}

// compare checks the format that the file extension suggests against the file's first bytes. Text with a binary
// format's extension is an error, and so is the reverse. JSON is always read as JSON.
func (in *inputStream) compare(named string, head []byte) (string, error) {
	switch is := magicFormat(head); {
	case !isBinary(named):
		if err := in.checkText(named, head); err != nil {
			return "", err
		}
	case is != "" && is != named:
		return "", in.looksLike(is, named)
	case is == "" && len(head) > 0 && bytes.IndexByte(head, 0) < 0:
		return "", fault.Errorf(fault.BadInput, "%s: is text, not a file of format %s", in.name, named).
			WithHint("--format %s", textFormat(head))
	}

	if (named == "csv" || named == "tsv") && in.startsWithObject() {
		in.why = "its rows are JSON objects, despite the file name"
		return "json", nil
	}
	return named, nil
}

// startsWithObject reports whether the first line is a JSON object, or the beginning of a list of objects.
func (in *inputStream) startsWithObject() bool {
	text, _ := in.head.Peek(in.head.Size()) // the reader of the format will find the same error
	text = bytes.TrimLeft(bytes.TrimPrefix(text, utf8BOM), " \t\r\n")
	list, isList := bytes.CutPrefix(text, []byte("["))
	if isList {
		text = list
	}

	var object map[string]json.RawMessage
	d := json.NewDecoder(bytes.NewReader(text))
	if err := d.Decode(&object); err != nil {
		// The object may be longer than the buffer.
		return errors.Is(err, io.ErrUnexpectedEOF) && bytes.HasPrefix(text, []byte(`{"`))
	}
	rest := bytes.TrimLeft(text[d.InputOffset():], " \t\r")
	if isList {
		rest = bytes.TrimLeft(rest, "\n")
		return len(rest) > 0 && (rest[0] == ',' || rest[0] == ']')
	}
	return len(rest) == 0 || rest[0] == '\n'
}

func (in *inputStream) peek() ([]byte, error) {
	head, err := in.head.Peek(512)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read: %w", err)
	}
	return head, nil
}

// magic has the first bytes of the binary formats.
var magic = []struct{ prefix, format string }{
	{"PAR1", "parquet"}, {"Obj\x01", "avro"}, {"ARROW1", "arrow"}, {"\xff\xff\xff\xff", "arrow"},
}

func magicFormat(head []byte) string {
	for _, m := range magic {
		if bytes.HasPrefix(head, []byte(m.prefix)) {
			return m.format
		}
	}
	return ""
}

func (in *inputStream) sniff(head []byte) (string, error) {
	if format := magicFormat(head); format != "" {
		return format, nil
	}
	format := textFormat(head)
	if err := in.checkText(format, head); err != nil {
		return "", err
	}
	return format, in.checkNoBinary(head)
}

// textFormat guesses the format of a text file without a known extension.
func textFormat(head []byte) string {
	text := bytes.TrimLeft(bytes.TrimPrefix(head, utf8BOM), " \t\r\n")
	if len(text) > 0 && (text[0] == '{' || text[0] == '[') {
		return "json"
	}
	return "csv"
}

// checkText rejects a binary file that has the name of a text format.
func (in *inputStream) checkText(format string, head []byte) error {
	if isBinary(format) {
		return nil
	}
	for _, m := range magic {
		if bytes.HasPrefix(head, []byte(m.prefix)) && bytes.IndexByte(head, 0) >= 0 {
			return in.looksLike(m.format, format)
		}
	}
	return nil
}

func (in *inputStream) looksLike(is, named string) error {
	return fault.Errorf(fault.BadInput, "%s: looks like a file of format %s, not %s", in.name, is, named).
		WithHint("--format %s", is)
}

// checkNoBinary rejects a file that is neither text nor of a known binary format.
func (in *inputStream) checkNoBinary(head []byte) error {
	if bytes.IndexByte(head, 0) >= 0 {
		return fault.Errorf(fault.BadInput, "%s: is not text: it has a zero byte among its first %d bytes",
			in.name, len(head)).
			WithHint("set --format to one of %s", strings.Join(Formats, ", "))
	}
	return nil
}

func isBinary(format string) bool {
	return format == "parquet" || format == "avro" || format == "arrow"
}

func compression(head []byte) string {
	switch {
	case bytes.HasPrefix(head, []byte{0x1f, 0x8b}):
		return "gzip"
	case bytes.HasPrefix(head, []byte{0x28, 0xb5, 0x2f, 0xfd}):
		return "zstd"
	case bytes.HasPrefix(head, []byte("BZh")) && len(head) > 10 && bytes.HasPrefix(head[4:], []byte("1AY&SY")):
		return "bzip2"
	case bytes.HasPrefix(head, []byte("\xfd7zXZ\x00")):
		return "xz"
	}
	return ""
}

const maxZstdWindow = 128 << 20 // what zstd --long=27 makes

func (in *inputStream) zstdWindow() int { return in.memory.limit(maxZstdWindow, perWindowByte) }

// unpack switches the input to its decompressed stream, and returns the first decompressed bytes.
func (in *inputStream) unpack(packer string) ([]byte, error) {
	r, err := in.decompressor(packer)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", packer, err)
	}
	in.head = bufio.NewReaderSize(decompressedReader{r, packer, in}, 64<<10)
	in.at = nil
	if packer == "xz" || in.archive != nil {
		in.limitExpansion()
	}
	return in.peek()
}

// decompressedReader wraps the errors of a decompressor to say that the stream is damaged.
type decompressedReader struct {
	r      io.Reader
	packer string
	in     *inputStream
}

// packedError is the error for a compressed stream that is cut off.
type packedError struct{ error }

func (e packedError) Unwrap() error { return e.error }

func (u decompressedReader) Read(p []byte) (int, error) {
	n, err := u.r.Read(p)
	switch {
	case err == nil || err == io.EOF || errors.Is(err, context.Canceled) || fault.IsCode(err, fault.LimitExceeded):
		return n, err
	case errors.Is(err, zstd.ErrWindowSizeExceeded) || errors.Is(err, zstd.ErrDecoderSizeExceeded):
		return n, errExceeds("the zstd window", u.in.zstdWindow())
	case errors.Is(err, io.ErrUnexpectedEOF):
		return n, packedError{fmt.Errorf("the %s stream is incomplete: %w", u.packer, err)}
	}
	return n, fmt.Errorf("the %s stream is damaged: %w", u.packer, err)
}

func (in *inputStream) decompressor(packer string) (io.Reader, error) {
	switch {
	case packer == "gzip":
		return gzip.NewReader(in.head)
	case packer == "bzip2":
		return bzip2.NewReader(in.head), nil
	case packer == "xz" && in.memory != 0: // the library allocates any dictionary that the file asks for
		return nil, fault.Errorf(fault.Unsupported, "%s: a node does not read xz, because its memory has no limit",
			in.name).
			WithHint("compress it with gzip or zstd, or load it with tarn ingest")
	case packer == "xz":
		return newXZReader(in.head)
	}

	maxWindow := uint64(in.zstdWindow())
	r, err := zstd.NewReader(in.head, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
	if err != nil {
		return nil, err
	}
	in.onClose = append(in.onClose, func() error {
		r.Close()
		return nil
	})
	return r, nil
}

// randomAccess returns the input as an io.ReaderAt. A stream is first copied to an unlinked temporary file.
func (in *inputStream) randomAccess() (io.ReaderAt, int64, error) {
	if in.at != nil {
		return &countingReaderAt{in.at, &in.read, in.size}, in.size, nil
	}
	if in.noSpool {
		return nil, 0, fault.Errorf(fault.Unsupported,
			"%s: a compressed Parquet, zip or Excel file cannot be read in place", in.name).
			WithHint("store it uncompressed, or load it with tarn ingest")
	}

	f, err := in.spool(in.head)
	if err != nil {
		return nil, 0, err
	}
	in.onClose = append(in.onClose, f.Close)
	return f, f.Size(), nil
}

// countingReaderAt counts the bytes read, for progress. Bytes that are read twice do not count beyond the
// size of the file.
type countingReaderAt struct {
	r    io.ReaderAt
	n    *atomic.Int64
	size int64
}

func (c *countingReaderAt) ReadAt(p []byte, off int64) (int, error) {
	n, err := c.r.ReadAt(p, off)
	c.n.Store(min(c.size, c.n.Load()+int64(n)))
	return n, err
}
