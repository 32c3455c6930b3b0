package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/internal/bytesize"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/internal/schema"
)

func segmentCommand(conn *connection, out *output) *cobra.Command {
	c := conn.addFlags(&cobra.Command{Use: "segment", Short: "List, verify and inspect segment files"})
	c.PersistentPreRunE = func(*cobra.Command, []string) error { // segment files are decoded in this process
		if err := kern.TierError(); err != nil {
			return fault.Errorf(fault.InvalidArgument, "%w", err).
				WithHint("unset TARN_KERN to use the best kernels of this CPU")
		}
		return nil
	}
	c.AddCommand(segmentList(conn, out), masterKeyFlag(segmentDump(conn, out.terminal)),
		masterKeyFlag(segmentStats(conn, out)),
		masterKeyFlag(segmentVerify(conn, out.terminal)), masterKeyFlag(segmentExport(conn, out)))
	return group(c)
}

func segmentList(conn *connection, out *output) *cobra.Command {
	var at string
	c := &cobra.Command{
		Use:     "list TABLE",
		Short:   "List the segments of a table, in commit order",
		Example: "  tarn segment list orders\n  tarn segment list orders --at 3 --output json",
		Args:    args(cobra.ExactArgs(1)),
	}
	atFlag(c, &at)
	c.RunE = func(c *cobra.Command, args []string) error {
		when, err := parseAt("--at", at, time.Now())
		if err != nil {
			return err
		}
		return conn.withClient(c.Context(), func(n *rpc.Client) error {
			return listSegments(c.Context(), out, n, args[0], when)
		})
	}
	return out.formatFlag(c)
}

func listSegments(ctx context.Context, out *output, n *rpc.Client, table string, at expr.At) error {
	info, err := n.Table(ctx, table, at)
	if err != nil {
		return err
	}
	list, err := n.Segments(ctx, table, expr.At{Version: info.Version})
	if err != nil {
		return err
	}
	s := list.Segments
	type row = wire.Segment
	return out.printList(
		texts("segment", s, func(r row) string { return r.ID }),
		texts("partition", s, func(r row) string { return partitionOf(info, r.Partition) }),
		numbers("rows", s, func(r row) int64 { return r.Rows }),
		sizes("bytes", s, func(r row) int64 { return r.Bytes }),
		sizes("deletion_bytes", s, func(r row) int64 { return r.DeletionBytes }),
		numbers("level", s, func(r row) int64 { return int64(r.Level) }),
		numbers("added", s, func(r row) int64 { return r.Added }),
		times("committed", s, func(r row) time.Time { return r.Committed }),
		texts("hash", s, func(r row) string { return r.Hash }),
		texts("path", s, func(r row) string { return r.Path }),
	)
}

// partitionOf formats partition values as a directory path, such as country=IT/day=2024-05-06.
func partitionOf(info wire.TableInfo, values []schema.PartitionValue) string {
	parts := make([]string, len(values))
	for i, v := range values {
		name := fmt.Sprintf("#%d", i+1)
		if i < len(info.PartitionBy) {
			name = info.PartitionBy[i].Name(info.Schema.Schema())
		}
		text := v.Text
		if v.Null {
			text = "NULL"
		}
		parts[i] = name + "=" + text
	}
	return strings.Join(parts, "/")
}

func segmentVerify(conn *connection, term *terminal) *cobra.Command {
	return &cobra.Command{
		Use:   "verify TABLE [ID…] | FILE…",
		Short: "Verify the checksums of segments",
		Long: `Verify every byte of a table's segments, or of the segments with the given ids. The
node reads the segments from its disks.

An argument that contains a slash or ends in .seg is a local FILE. A file is verified
without a node, and is not compared with the catalog.`,
		Example: "  tarn segment verify orders\n  tarn segment verify orders 0000000a-0000002f\n" +
			"  tarn segment verify ./backup/0000000a-0000002f.seg",
		Args: args(cobra.MinimumNArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			if isFileName(args[0]) {
				return verifyFiles(c, term, args)
			}
			return conn.withClient(c.Context(), func(n *rpc.Client) error {
				report, err := n.VerifySegments(c.Context(), wire.VerifySegments{Table: args[0], IDs: args[1:]})
				if err != nil {
					return err
				}
				return printVerdict(term, args[0], report)
			})
		},
	}
}

// isFileName reports whether name is a file path rather than a table name.
func isFileName(name string) bool {
	return strings.ContainsRune(name, os.PathSeparator) || strings.HasSuffix(name, ".seg")
}

// verifyFiles verifies local segment files. It continues after a damaged file.
func verifyFiles(c *cobra.Command, term *terminal, names []string) error {
	damaged := 0
	for _, name := range names {
		size, err := verifyFile(c, term, name)
		switch {
		case isDamage(err):
			damaged++
			err = term.printLine("%s: %v", name, err)
		case err == nil:
			err = term.printLine("%s, %s: intact", name, bytesize.Format(size))
		}
		if err != nil {
			return err
		}
	}
	if damaged > 0 {
		return fault.Errorf(fault.Corrupt, "%d of %s damaged", damaged, fault.Count(len(names), "file"))
	}
	return nil
}

func verifyFile(c *cobra.Command, term *terminal, name string) (size int64, err error) {
	file, err := openSegmentFile(name)
	if errors.Is(err, os.ErrNotExist) {
		return 0, fault.Errorf(fault.InvalidArgument, "file %s does not exist", name).
			WithHint("tarn segment verify TABLE")
	}
	if err != nil {
		return 0, err
	}
	defer file.Close()
	return file.Size(), withContent(c, term, file, func(content io.ReaderAt, size int64) error {
		r, err := format.Open(content, size)
		if err != nil {
			return err
		}
		return r.Verify(c.Context())
	})
}

func printVerdict(term *terminal, table string, r wire.SegmentReport) error {
	for _, p := range r.Problems {
		if err := term.printLine("%s: %s", p.ID, p.Problem); err != nil {
			return err
		}
	}
	if len(r.Problems) > 0 {
		return fault.Errorf(fault.Corrupt, "%d of %d segments of table %s are damaged or missing",
			len(r.Problems), r.Checked, table)
	}
	return term.printLine("%s of %s, %s: intact", fault.Count(r.Checked, "segment"), table, bytesize.Format(r.Bytes))
}

func segmentStats(conn *connection, out *output) *cobra.Command {
	c := &cobra.Command{
		Use:   "stats FILE|ID",
		Short: "Show the size of each column and index in a segment",
		Long: `Show the size of each column and index in a segment. FILE is a local segment file. ID
is the id of a segment on a node that runs on this machine.

A nested or JSON column is followed by its subcolumns, whose bytes it does not
include: fields and frequent paths (a.b), frequent keys (a['k']), elements (a[]),
all keys and the other values of a map (a[keys], a[values]), and the rare members
of documents (a[rest]).`,
		Example: "  tarn segment stats 0000000a-0000002f\n  tarn segment stats ./lake/…/0000000a-0000002f.seg",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			return withSegment(c, conn, args[0], func(file io.ReaderAt, size int64) error {
				return printStats(out, file, size)
			})
		},
	}
	return out.formatFlag(c)
}

func printStats(out *output, file io.ReaderAt, size int64) error {
	r, err := format.Open(file, size)
	if err != nil {
		return err
	}
	stats, err := r.Stats()
	if err != nil {
		return err
	}
	type row = format.ColumnStats
	return out.printList(
		numbers("id", stats, func(r row) int64 { return int64(r.FieldID) }),
		texts("column", stats, func(r row) string { return r.Name }),
		texts("type", stats, func(r row) string { return schema.TypeText(r.Type) }),
		numbers("rows", stats, func(r row) int64 { return r.Rows }),
		numbers("nulls", stats, func(r row) int64 { return r.Nulls }),
		numbers("pages", stats, func(r row) int64 { return int64(r.Pages) }),
		sizes("bytes", stats, func(r row) int64 { return r.Bytes }),
		texts("encodings", stats, func(r row) string { return encodingsText(r.Encodings) }),
		sizes("index_bytes", stats, indexBytes),
		texts("indexes", stats, indexesText),
	)
}

func indexBytes(c format.ColumnStats) (n int64) {
	for _, x := range c.Indexes {
		n += x.Bytes
	}
	return n
}

func indexesText(c format.ColumnStats) string {
	parts := make([]string, len(c.Indexes))
	for i, x := range c.Indexes {
		parts[i] = fmt.Sprintf("%s %s", x.Name, bytesize.Format(x.Bytes))
		if x.Holds != "" {
			parts[i] += " (" + x.Holds + ")"
		}
	}
	return strings.Join(parts, ", ")
}

// encodingsText lists encodings, the most used first.
func encodingsText(uses map[codec.Encoding]int) string {
	var list []codec.Encoding
	for e := range uses {
		list = append(list, e)
	}
	slices.SortFunc(list, func(a, b codec.Encoding) int {
		return cmp.Or(cmp.Compare(uses[b], uses[a]), cmp.Compare(a, b))
	})
	parts := make([]string, len(list))
	for i, e := range list {
		parts[i] = fmt.Sprintf("%v×%d", e, uses[e])
	}
	return strings.Join(parts, " ")
}

func segmentExport(conn *connection, out *output) *cobra.Command {
	return out.formatFlag(&cobra.Command{
		Use:   "export FILE|ID",
		Short: "Convert a segment file to Parquet, CSV or another format",
		Long: `Convert a segment file to another format without a cluster, for example a file from a
backup. The output includes rows that were deleted later. FILE is a local segment file.
ID is the id of a segment on a node that runs on this machine.`,
		Example: "  tarn segment export orders/0000000a-0000002f.seg --output parquet > orders.parquet",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			if err := out.checkFormat(); err != nil {
				return err
			}
			return withSegment(c, conn, args[0], func(file io.ReaderAt, size int64) error {
				r, err := format.Open(file, size)
				if err != nil {
					return err
				}
				_, err = out.printRows(r.Schema().Arrow(), rowsOf(c.Context(), r), 0)
				return err
			})
		},
	})
}

// rowsOf returns a segment's rows.
func rowsOf(ctx context.Context, r *format.Reader) iter.Seq2[arrow.RecordBatch, error] {
	var ids []int32
	for _, f := range r.Schema().Fields {
		ids = append(ids, f.ID)
	}
	s := r.Schema().Arrow()
	return func(yield func(arrow.RecordBatch, error) bool) {
		for b := range r.Blocks() {
			columns, err := r.ReadBlock(ctx, memory.DefaultAllocator, b, ids)
			if err != nil {
				yield(nil, err)
				return
			}
			if !yield(array.NewRecordBatch(s, columns, int64(r.BlockRows(b))), nil) {
				return
			}
		}
	}
}

func segmentDump(conn *connection, term *terminal) *cobra.Command {
	return &cobra.Command{
		Use:   "dump FILE|ID",
		Short: "Show the internal layout of a segment file",
		Long: `Show the internal layout of a segment file, as byte ranges. FILE is a local segment
file. ID is the id of a segment on a node that runs on this machine.`,
		Example: "  tarn segment dump 0000000a-0000002f",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			return withSegment(c, conn, args[0], func(r io.ReaderAt, size int64) error {
				return format.Dump(term.stdout, r, size)
			})
		},
	}
}

// withSegment calls f with the open segment file. name is a local path or a segment id.
func withSegment(c *cobra.Command, conn *connection, name string, f func(file io.ReaderAt, size int64) error) error {
	file, err := openSegmentFile(name)
	if errors.Is(err, os.ErrNotExist) {
		file, err = openSegmentOf(c.Context(), conn, name)
	}
	if err != nil {
		return err
	}
	defer file.Close()
	err = withContent(c, conn.term, file, f)
	if isDamage(err) {
		return fault.Errorf(fault.Corrupt, "%s: %w", file.name, err)
	}
	return err
}

// withContent calls f with the decrypted content of a segment file.
func withContent(c *cobra.Command, term *terminal, file *segmentFile, f func(io.ReaderAt, int64) error) error {
	master, err := term.masterKey(c)
	if err != nil {
		return err
	}
	content, err := decryptFile(c.Context(), master, file.name, file, file.Size())
	if err != nil {
		return err
	}
	return f(content, content.Size())
}

func isDamage(err error) bool {
	return errors.Is(err, format.ErrCorrupt) || errors.Is(err, crypt.ErrDamaged)
}

// openSegmentOf opens a segment's local file, at the path that the node reports.
func openSegmentOf(ctx context.Context, conn *connection, id string) (file *segmentFile, err error) {
	err = conn.withClient(ctx, func(n *rpc.Client) error {
		path, err := findSegment(ctx, n, id)
		if err != nil {
			return err
		}
		file, err = openSegmentFile(path)
		if errors.Is(err, fs.ErrPermission) {
			return fault.Errorf(fault.PermissionDenied, "segment %s: %w", id, err).
				WithHint("run this as the user of the node, or as root")
		}
		if err != nil {
			return fault.Errorf(fault.Unavailable, "segment %s is on another machine: %w", id, err).
				WithHint("run this on the node: tarn segment dump %s", path)
		}
		return nil
	})
	return file, err
}

func findSegment(ctx context.Context, n *rpc.Client, id string) (path string, err error) {
	tables, err := n.Tables(ctx)
	if err != nil {
		return "", err
	}
	for _, t := range tables {
		list, err := n.Segments(ctx, t.Name, expr.At{})
		if err != nil {
			return "", err
		}
		for _, s := range list.Segments {
			if s.ID == id {
				return s.Path, nil
			}
		}
	}
	return "", fault.Errorf(fault.InvalidArgument, "%q is neither a file nor the id of a live segment", id).
		WithHint("tarn segment list TABLE")
}
