package source

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"slices"

	"github.com/tarnlake/tarn/format/files/source/dialect"
)

// CSVOptions is a CSV dialect. Zero fields are inferred.
type CSVOptions struct {
	Delimiter rune // one ASCII character; sniffed among , ; tab |
	Quote     rune // one ASCII character, or NoCharacter; sniffed among " ' and none
	Escape    rune // escapes a quote inside quotes; equal to Quote if quotes are doubled; sniffed among Quote and \
	Comment   rune // starts comment lines, or NoCharacter; sniffed among # and none

	// Parts says that other files of the same export use \ as escape (see AnyEscapes), even if this file does not
	// show it.
	Parts bool

	Skip   *int  // lines above the header or the first row
	Header *bool // whether the first row is column names
	Pad    *bool // whether rows may end early: the missing fields are null

	SkipAfterHeader int  // rows between the header and the data, such as one of units
	SkipFooter      int  // lines at the end, such as one of totals
	KeepEmptyRows   bool // rows of only empty fields are rows of nulls

	// Null has the texts that mean null. If it is nil, these are the empty field, and in non-string columns also
	// NULL, null, NA, N/A, #N/A, \N, None and -.
	Null []string
}

// NoCharacter, as CSVOptions.Quote or CSVOptions.Comment, disables quoting or comments.
const NoCharacter = dialect.None

// NamesByLook is the reason (Finding.Why) reported when a CSV header was assumed only because the first row has no
// number, date or empty cell. The guess may be wrong if all rows are text.
const NamesByLook = dialect.ByLook

// MaybeMisread is found (Finding.Found) if the header or the delimiter of a CSV file is in doubt. The reason names the
// remedy.
const MaybeMisread = dialect.MaybeMisread

// csvText is a CSV file's detected dialect and its sampled text, starting at the header or first row.
type csvText struct {
	*dialect.Table
	sample []byte
	whole  bool // the sample is the rest of the file

	hasHashLines bool // a line begins with #, possibly above the sample
	isLines      bool // each line is one text, in the column lineColumn
}

const lineColumn = "line"

// sniffCSV reads the start of a CSV file and detects its dialect.
func (s *Source) sniffCSV(format string, opts Options) (csvText, error) {
	if opts.CSV.SkipFooter > 0 {
		skipper := &footerSkipper{r: s.in.head, lines: opts.CSV.SkipFooter, maxBytes: s.in.memory.rowBytes()}
		s.in.head = bufio.NewReader(skipper)
	}
	sample, whole, err := s.in.sample(coveredByLines)
	if err != nil {
		return csvText{}, err
	}
	isMislabeled := format == "tsv" && opts.Format == "" && opts.CSV.Delimiter == 0 && hasOtherDelimiter(sample)
	if isMislabeled && (opts.Want == nil || len(opts.Want.Fields) > 1) {
		format = "csv"
		s.warn("has no tabs despite its name, so its delimiter was detected; --format tsv reads one column")
	}
	t, err := dialect.Find(sample, whole, opts.dialect(format))
	if err != nil {
		return csvText{}, err
	}
	isPlainLog := opts.Format == "" && extensionOf(s.in.path) == ".log" && t.Fields == 1 && opts.CSV.Header == nil
	if format == "lines" || (isPlainLog && !t.Header) || (isPlainLog && opts.Want == nil) {
		return csvText{Table: dialect.Lines(sample, whole), sample: sample, whole: whole, isLines: true}, nil
	}

	if t.OldLineEnds {
		sample, err = s.in.endLines(sample, t.Quote, t.Escape)
		if err != nil {
			return csvText{}, err
		}
		s.found("", "old line ends", "carriage returns end lines")
	}
	if t.Quote == '\'' && opts.CSV.Quote == 0 && t.Header && !t.First.Fields[0].Quoted {
		s.warn(`single quotes were removed from around values; --quote '"' keeps them`)
	}
	for _, f := range t.Findings {
		s.found("", f.Found, f.Why)
		if f.Found == dialect.SkippedTitle {
			s.warn("%s", f.Why)
		}
	}
	hasHashLines := bytes.HasPrefix(sample, []byte("#")) || bytes.Contains(sample, []byte("\n#"))
	return csvText{Table: t, sample: sample[t.Start:], whole: whole, hasHashLines: hasHashLines}, nil
}

// hasOtherDelimiter reports whether a sample has no tab, but another delimiter in its first line.
func hasOtherDelimiter(sample []byte) bool {
	first, _, _ := bytes.Cut(sample, newline)
	return bytes.IndexByte(sample, '\t') < 0 && bytes.ContainsAny(first, ",;|")
}

// AnyEscapes reports whether one of the CSV files has a backslash before quotes as an escape. Then the other
// files of the same export have the same dialect, although it may not be visible in them; set
// CSVOptions.Parts. It reads the beginning of each file until it finds an escape, and ignores files that it
// cannot read.
func AnyEscapes(ctx context.Context, paths []string, opts Options) bool {
	return slices.ContainsFunc(paths, func(path string) bool {
		found := false
		opts.Name = path
		err := guardDecoder(path, func() (err error) {
			found, err = hasEscapes(ctx, path, opts)
			return err
		})
		return found && err == nil
	})
}

func hasEscapes(ctx context.Context, path string, opts Options) (bool, error) {
	in, err := openFile(ctx, path, opts)
	if err != nil {
		return false, err
	}
	defer in.close()
	format, err := in.detect(path, opts)
	if err != nil || (format != "csv" && format != "tsv") {
		return false, err
	}
	sample, whole, err := in.sample(coveredByLines)
	if err != nil || bytes.IndexByte(sample, '\\') < 0 {
		return false, err
	}
	t, err := dialect.Find(sample, whole, opts.dialect(format))
	if err != nil {
		return false, err
	}
	return t.Escape == '\\', nil
}

func (o Options) dialect(format string) dialect.Options {
	c := o.CSV
	if format == "tsv" && c.Delimiter == 0 {
		c.Delimiter = '\t'
	}
	out := dialect.Options{
		Delimiter: c.Delimiter,
		Quote:     c.Quote,
		Escape:    c.Escape,
		Comment:   c.Comment,
		Parts:     c.Parts,
		Skip:      c.Skip,
		Header:    c.Header,
		Pad:       c.Pad,
		Look:      new(typeGuess).look,
	}
	if o.Want != nil {
		out.Known = func(name string) bool {
			return o.Want.Index(o.Columns.tableName(name)) >= 0 || hasName(o.Columns.Exclude, name)
		}
		out.Columns = len(o.Want.Fields)
	}
	return out
}

func (g *typeGuess) look(text []byte) dialect.Look {
	switch g.classify(text) {
	case kindNull, kindToken:
		return dialect.Nothing
	case kindBool:
		return dialect.Bool
	case kindDate, kindStamp, kindZoned:
		return dialect.Time
	case kindText:
		if trimmed := bytes.TrimSpace(text); len(trimmed) < len(text) {
			return g.look(trimmed)
		}
		return dialect.LookOfText(string(text))
	}
	return dialect.Number
}

// endLines replaces carriage returns outside of quotes by line feeds, in the sample and in the rest of the
// file. It returns the new sample.
func (in *inputStream) endLines(sample []byte, quote, escape byte) ([]byte, error) {
	all := io.MultiReader(bytes.NewReader(sample), in.head)
	in.head = bufio.NewReaderSize(dialect.NewLineEnds(all, quote, escape), 64<<10)
	return io.ReadAll(io.LimitReader(in.head, int64(len(sample))))
}
