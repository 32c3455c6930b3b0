package copy

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"path"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/format/files/sink"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/sql"
)

// export is a COPY … TO, with its options.
type export struct {
	format      string
	compression string // the extension .gz or .zst; "": none
	options     sink.Options
	rows        int64
}

// exportFormats has the format for each extension.
var exportFormats = map[string]string{
	".parquet": "parquet",
	".csv":     "csv",
	".ndjson":  "ndjson",
	".jsonl":   "ndjson",
	".json":    "json",
	".arrow":   "arrow",
}

func newExport(key string, given map[string]string) (*export, error) {
	if key == "" || strings.HasSuffix(key, "/") || strings.ContainsAny(key, wildcards) {
		return nil, fault.Errorf(fault.InvalidArgument,
			"COPY TO writes one object, so its URL needs a whole key without wildcards").
			WithHint("COPY t TO 's3://BUCKET/FOLDER/t.parquet'")
	}
	e := &export{}
	name := strings.ToLower(key)
	if ext := path.Ext(name); ext == ".gz" || ext == ".zst" || ext == ".bz2" || ext == ".zip" {
		e.compression = ext
	}
	e.format = exportFormats[path.Ext(strings.TrimSuffix(name, e.compression))]

	hasHeader := true
	err := setOptions("COPY TO", given, map[string]setter{
		"format": oneOf(&e.format, "parquet", "csv", "ndjson", "json", "arrow"),
		"header": boolean(func(v bool) { hasHeader = v }),
		"null":   text(func(v string) { e.options.Null = v }),
	})
	switch {
	case err != nil:
	case e.format == "":
		err = fault.Errorf(fault.InvalidArgument, "cannot infer the format from the file extension").
			WithHint("add (FORMAT parquet), or csv, ndjson, json or arrow")
	case e.compression == ".bz2" || e.compression == ".zip" || (e.compression != "" && e.format == "parquet"):
		err = fault.Errorf(fault.Unsupported, "COPY TO cannot compress %s as %s", e.format, e.compression).
			WithHint("use .gz or .zst; Parquet is compressed internally")
	case !hasHeader:
		err = fault.Errorf(fault.Unsupported, "COPY TO always writes the header of a CSV file")
	}
	return e, cmp.Or(err, checkCSVOptions(e.format, given))
}

func (e *export) contentType() string {
	return map[string]string{
		".gz":     "application/gzip",
		".zst":    "application/zstd",
		"parquet": "application/vnd.apache.parquet",
		"csv":     "text/csv",
		"ndjson":  "application/x-ndjson",
		"json":    "application/json",
		"arrow":   "application/vnd.apache.arrow.file",
	}[cmp.Or(e.compression, e.format)]
}

var errAborted = fault.Errorf(fault.Canceled, "the export was aborted")

// Export runs COPY … TO for a result, which each passes to its argument. It returns the number of rows. The object
// appears only after all of them.
func (s *Service) Export(
	ctx context.Context, sess session.Session, c *sql.Copy, columns *arrow.Schema,
	each func(func(arrow.RecordBatch) error) error,
) (int64, error) {
	n, err := s.begin(ctx, sess, c.URL)
	if err != nil {
		return 0, err
	}
	defer n.close()
	e, err := newExport(n.pattern, c.Options)
	if err != nil {
		return 0, err
	}

	body, w := io.Pipe()
	stored := make(chan error)
	go func() {
		err := contain.Call("COPY TO", func() error { return n.put(n.pattern, e.contentType(), body) })
		body.CloseWithError(errAborted)
		stored <- err
	}()
	defer context.AfterFunc(n.ctx, func() { w.CloseWithError(errAborted) })()
	err = contain.Call("COPY TO", func() error { return e.write(w, columns, each) })
	if err != nil {
		w.CloseWithError(errAborted)
	}
	w.Close()

	if failure := <-stored; err == nil || (failure != nil && !errors.Is(failure, errAborted)) {
		err = failure
	}
	if fault.IsCode(err, fault.OutcomeUnknown) { // a client could not resolve it with the statement's id
		err = fault.Errorf(fault.Unavailable, "it is unknown whether the object was written").
			WithHint("run the statement again")
	}
	return e.rows, n.explain(err, "")
}

func (e *export) write(w io.Writer, columns *arrow.Schema, each func(func(arrow.RecordBatch) error) error) error {
	buffer := bufio.NewWriterSize(w, 64<<10)
	file, err := e.compressor(buffer)
	if err != nil {
		return err
	}
	out, err := sink.New(e.format, file, columns, e.options)
	if err != nil {
		return err
	}
	err = each(func(rows arrow.RecordBatch) error {
		e.rows += rows.NumRows()
		return out.Write(rows)
	})
	if err != nil {
		return err
	}
	return cmp.Or(out.Close(), file.Close(), buffer.Flush())
}

func (e *export) compressor(w io.Writer) (io.WriteCloser, error) {
	switch e.compression {
	case ".gz":
		return gzip.NewWriter(w), nil
	case ".zst":
		return zstd.NewWriter(w, zstd.WithEncoderConcurrency(1))
	}
	return uncompressed{w}, nil
}

type uncompressed struct{ io.Writer }

func (uncompressed) Close() error { return nil }
