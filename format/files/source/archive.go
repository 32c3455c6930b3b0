package source

import (
	"archive/tar"
	"archive/zip"
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/ulikunitz/xz"
)

// An archive is one file with the rows of all its members, so it is loaded in one commit, and has one hash.

// fileArchive is an open zip or tar archive.
type fileArchive struct {
	name    string
	packer  string
	closers int // the length of inputStream.onClose without the current member

	// next returns the path of the next regular file and a function that opens it, or io.EOF.
	next func() (name string, open func() (io.Reader, error), _ error)
}

func isZip(head []byte) bool {
	return bytes.HasPrefix(head, []byte("PK\x03\x04")) || bytes.HasPrefix(head, []byte("PK\x05\x06"))
}

func isTar(head []byte) bool {
	const markAt = 257
	return len(head) > markAt && bytes.HasPrefix(head[markAt:], []byte("ustar")) && bytes.IndexByte(head, 0) >= 0
}

// openContainer is detect for a tar or zip file, which may be a workbook.
func (in *inputStream) openContainer(head []byte, opts Options) (format string, err error) {
	a := &fileArchive{name: in.name, packer: "tar"}
	if isTar(head) {
		in.limitExpansion()
		a.next = tarMembers(in.name, in.head)
	} else {
		files, err := in.openZip()
		if err != nil {
			return "", err
		}
		if hasMember(files, "xl/workbook.xml") || hasMember(files, "[Content_Types].xml") {
			in.why = "by its contents"
			return "xlsx", nil
		}
		a.packer = "zip"
		a.next = zipMembers(files)
	}
	if in.archive != nil {
		return "", fault.Errorf(fault.LimitExceeded, "%s: is an archive within an archive", in.name).
			WithHint("unpack the outer archive, or select its other files with --member")
	}

	a.closers = len(in.onClose)
	in.archive = a
	format, err = in.nextMember(opts)
	if err == io.EOF {
		return "", fault.Errorf(fault.BadInput, "%s: there is no file in this archive%s", a.name, matching(opts.Member))
	}
	return format, err
}

func matching(pattern string) string {
	if pattern == "" {
		return ""
	}
	return " that matches " + pattern
}

func hasMember(files []*zip.File, name string) bool {
	return slices.ContainsFunc(files, func(f *zip.File) bool { return f.Name == name })
}

// openZip returns the members of a zip file, and sets in.zip and in.zipFiles.
func (in *inputStream) openZip() ([]*zip.File, error) {
	at, size, err := in.randomAccess()
	if err != nil {
		return nil, err
	}
	in.zip = io.NewSectionReader(at, 0, size)

	limit := in.memory.limit(math.MaxInt, perHeaderByte)
	directory := &limitedReaderAt{at, limit}
	z, err := zip.NewReader(directory, size)
	if directory.bytesLeft < 0 {
		return nil, errExceeds("the zip directory", limit)
	}
	directory.bytesLeft = math.MaxInt
	switch {
	case err != nil:
		return nil, fault.Errorf(fault.BadInput, "%s: the zip archive is damaged or incomplete: %w", in.name, err).
			WithHint("download or copy the file again; unzip -t %s shows the damage", in.name)
	case hasMember(z.File, "xl/workbook.bin"):
		return nil, unsupportedFormat{what: "is a binary Excel workbook", command: toCSV}.refuse(in.name)
	case hasMember(z.File, "content.xml"):
		return nil, unsupportedFormat{what: "is an OpenDocument spreadsheet", command: toCSV}.refuse(in.name)
	case slices.ContainsFunc(z.File, func(f *zip.File) bool { return f.Flags&1 != 0 }):
		return nil, fault.Errorf(fault.Unsupported, "%s: is encrypted", in.name).WithHint("unzip it first")
	}

	in.zipFiles = z.File
	return z.File, nil
}

func zipMembers(files []*zip.File) func() (string, func() (io.Reader, error), error) {
	files = slices.DeleteFunc(slices.Clone(files), func(f *zip.File) bool { return !f.Mode().IsRegular() })
	return func() (string, func() (io.Reader, error), error) {
		if len(files) == 0 {
			return "", nil, io.EOF
		}
		f := files[0]
		files = files[1:]
		return f.Name, func() (io.Reader, error) { return f.Open() }, nil
	}
}

func tarMembers(name string, stream io.Reader) func() (string, func() (io.Reader, error), error) {
	tail := &tailReader{r: stream}
	r := tar.NewReader(tail)
	return func() (string, func() (io.Reader, error), error) {
		for {
			h, err := r.Next()
			switch {
			case err != nil:
				return "", nil, endOfTar(name, tail, err)
			case h.Typeflag == tar.TypeLink:
				return h.Name, func() (io.Reader, error) { return nil, errors.New("is a hard link") }, nil
			case h.Typeflag == tar.TypeReg || h.Typeflag == tar.TypeGNUSparse:
				return h.Name, func() (io.Reader, error) { return r, nil }, nil
			}
		}
	}
}

// endOfTar returns io.EOF only for a complete archive. The library also takes a cut between two members for the end,
// and does not read the checksum that a compression has after it.
func endOfTar(name string, tail *tailReader, err error) error {
	if err == io.EOF && tail.hasEnded {
		err = io.ErrUnexpectedEOF
	}
	if err == io.EOF {
		tail.last = [2]byte{}
		_, err = io.Copy(io.Discard, tail)
	}
	switch {
	case fault.IsCode(err, fault.LimitExceeded), errors.Is(err, context.Canceled):
		return err
	case err != nil:
		return fault.Errorf(fault.BadInput, "%s: the tar archive is damaged or incomplete: %w", name, err).
			WithHint("download or copy the file again")
	case tail.last != [2]byte{}:
		return fault.Errorf(fault.BadInput, "%s: has more data after the end of its tar archive", name).
			WithHint("if it is several archives in one file, unpack them first: tar --ignore-zeros")
	}
	return io.EOF
}

// tailReader remembers how a stream ends.
type tailReader struct {
	r        io.Reader
	last     [2]byte // the last bytes that are not padding
	hasEnded bool
}

func (t *tailReader) Read(p []byte) (int, error) {
	n, err := t.r.Read(p)
	data := bytes.TrimRight(p[:n], "\x00")
	for _, c := range data[max(0, len(data)-len(t.last)):] {
		t.last = [2]byte{t.last[1], c}
	}
	t.hasEnded = err == io.EOF && n == 0
	return n, err
}

// xzReader checks that a stream ends with its footer, because the library takes a cut between two blocks for the end.
type xzReader struct {
	*xz.Reader
	packed *tailReader
}

func newXZReader(packed io.Reader) (io.Reader, error) {
	tail := &tailReader{r: packed}
	r, err := xz.NewReader(bufio.NewReader(tail))
	return xzReader{r, tail}, err
}

func (r xzReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err == io.EOF && string(r.packed.last[:]) != "YZ" {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// selectsMember reports whether a member is read: if it matches the pattern, or without one, if it has data.
func selectsMember(name, pattern string) bool {
	if strings.HasPrefix(name, "__MACOSX/") {
		return false
	}
	if pattern == "" {
		isSkipped := func(part string) bool { return part != ".." && IsAuxiliary(part) }
		return !slices.ContainsFunc(strings.Split(name, "/"), isSkipped)
	}
	matchesPath, _ := path.Match(pattern, name) // an invalid pattern matches nothing
	matchesName, _ := path.Match(pattern, path.Base(name))
	return matchesPath || matchesName
}

// nextMember switches the input to the next selected member of its archive, and returns its format, or io.EOF.
func (in *inputStream) nextMember(opts Options) (format string, _ error) {
	a := in.archive
	if err := in.closeFrom(a.closers); err != nil {
		return "", err
	}
	for {
		name, open, err := a.next()
		if err != nil {
			return "", err
		}
		name = path.Clean(name)
		if !selectsMember(name, opts.Member) {
			continue
		}

		in.name = a.name + "/" + name
		r, err := open()
		if err != nil {
			return "", fault.Errorf(fault.Unsupported, "%s: %w", in.name, err).WithHint("unpack the archive first")
		}
		in.head = bufio.NewReaderSize(decompressedReader{r, a.packer, in}, 64<<10)
		in.at = nil
		in.encoding = Finding{}
		in.limitExpansion()
		return in.detect(name, opts)
	}
}

// The bytes that archives and xz may expand to. The ratio is about twice the highest that zip and gzip reach, because
// the members of a tar file count twice.
const (
	freeExpandedBytes = 256 << 20
	maxExpansion      = 2000
)

// limitExpansion makes the input fail once it has expanded far beyond the bytes that were read from the file.
func (in *inputStream) limitExpansion() {
	in.head = bufio.NewReaderSize(expansionLimiter{in.head, in}, 64<<10)
}

type expansionLimiter struct {
	r  io.Reader
	in *inputStream
}

func (l expansionLimiter) Read(p []byte) (int, error) {
	n, err := l.r.Read(p)
	l.in.expanded += int64(n)
	if l.in.expanded > freeExpandedBytes+maxExpansion*l.in.read.Load() {
		return 0, fault.Errorf(fault.LimitExceeded, "%s: expands to more than %d times its size",
			l.in.name, maxExpansion).
			WithHint("if you trust the file, unpack it first")
	}
	return n, err
}

// archiveReader reads the members of an archive one after the other.
type archiveReader struct {
	s       *Source
	path    string
	opts    Options
	current formatReader
	columns *schema.Schema // of the first member
}

func (s *Source) startArchive(path, format string, opts Options) error {
	r := &archiveReader{s: s, path: path, opts: opts, current: emptyReader{}}
	s.members = r
	s.rows = r
	err := r.start(format)
	if r.isEmpty(err) {
		if next := r.advance(); next != io.EOF {
			err = next
		}
	}
	r.columns = s.schema
	return err
}

// isEmpty reports whether a member has nothing to infer from. With a schema, only one without any of the selected
// columns has that error, and its rows must not get lost.
func (r *archiveReader) isEmpty(err error) bool {
	return errors.Is(err, ErrEmpty) && r.opts.Want == nil
}

// start opens the current member, and gives the source its schema.
func (r *archiveReader) start(format string) error {
	s := r.s
	outer := s.rows
	s.rows = emptyReader{}
	s.name = s.in.name
	s.rejects.name = s.name
	s.noRows = false
	s.found("", "member", s.name)
	err := s.startFormat(r.path, format, r.opts)
	r.current = s.rows
	s.rows = outer
	return err
}

// advance starts the next member that has columns, or returns io.EOF.
func (r *archiveReader) advance() error {
	for {
		err := r.current.close()
		r.current = emptyReader{}
		if err != nil {
			return err
		}
		format, err := r.s.in.nextMember(r.opts)
		if err == nil {
			err = r.start(format)
		}
		if !r.isEmpty(err) {
			return err
		}
	}
}

func (r *archiveReader) next() (arrow.RecordBatch, error) {
	s := r.s
	if r.opts.Want == nil { // the first member has decided
		r.opts.Want = r.columns
		r.opts.Types = nil
	}
	for {
		batch, err := r.current.next()
		if err != io.EOF {
			return batch, err
		}

		output := s.schema
		findings := s.findings
		err = r.advance()
		s.findings = findings
		member := s.schema
		s.schema = output
		if err != nil {
			return nil, err
		}
		if !s.noRows && !member.Arrow().Equal(r.columns.Arrow()) {
			return nil, fault.Errorf(fault.SchemaMismatch, "%s: has other columns than the files before it", s.name).
				WithHint("the files of one upsert need the same columns; load them one by one with --member")
		}
	}
}

func (r *archiveReader) close() error { return r.current.close() }

// NextMember makes Explain, NoRows and SampledColumns describe the next member of an archive. It returns false after
// the last one, and for other files. Afterwards the source has no valid batches.
func (s *Source) NextMember() (bool, error) {
	if s.members == nil {
		return false, nil
	}
	s.findings = nil
	s.sampled = nil
	s.hasKinds = false
	clear(s.doubts)
	err := guardDecoder(s.in.archive.name, s.members.advance)
	if err == io.EOF {
		return false, nil
	}
	return err == nil, err
}
