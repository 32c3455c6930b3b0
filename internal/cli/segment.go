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
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/schema"
)

func (a *app) segmentCommand() *cobra.Command {
	c := a.connectFlags(&cobra.Command{Use: "segment", Short: "List, verify and inspect segment files"})
	c.PersistentPreRunE = func(*cobra.Command, []string) error { // segment files are decoded in this process
		if err := kern.TierError(); err != nil {
			return fault.Errorf(fault.InvalidArgument, "%w", err).WithHint("unset TARN_KERN to use the best kernels of this CPU")
		}
		return nil
	}
	c.AddCommand(a.segmentList(), a.segmentDump(), a.segmentStats(), a.segmentVerify(), a.segmentExport())
	return group(c)
}

func (a *app) segmentList() *cobra.Command {
	var at string
	c := &cobra.Command{
		Use:               "list TABLE",
		Short:             "List the segments of a table, in commit order",
		Example:           "  tarn segment list orders\n  tarn segment list orders --at 3 --output json",
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: a.completeTables(false),
	}
	a.atFlag(c, &at)
	c.RunE = func(c *cobra.Command, args []string) error {
		when, err := parseAt("--at", at, time.Now())
		if err != nil {
			return err
		}
		return a.withClient(c.Context(), func(n *client.Client) error { return a.listSegments(c.Context(), n, args[0], when) })
	}
	return a.outputFlag(c)
}

func (a *app) listSegments(ctx context.Context, n *client.Client, table string, at expr.At) error {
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
	return a.printList(
		texts("segment", s, func(r row) string { return r.ID }),
		texts("partition", s, func(r row) string { return partitionOf(info, r.Partition) }),
		numbers("rows", s, func(r row) int64 { return r.Rows }),
		numbers("bytes", s, func(r row) int64 { return r.Bytes }),
		numbers("level", s, func(r row) int64 { return int64(r.Level) }),
		numbers("added", s, func(r row) int64 { return r.Added }),
		times("committed", s, func(r row) time.Time { return r.Committed }),
		texts("hash", s, func(r row) string { return r.Hash }),
		texts("path", s, func(r row) string { return r.Path }),
	)
}

// partitionOf returns a partition as in the names of its directories.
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

func (a *app) segmentVerify() *cobra.Command {
	return &cobra.Command{
		Use:   "verify TABLE [ID…] | FILE…",
		Short: "Check every byte of segments",
		Long: `Check every byte of the segments of a table, or of some of them. The node reads
them from its disks.

A FILE has a slash in its name or ends in .seg. It is checked on this machine and
needs no node, but is not compared with the catalog.`,
		Example:           "  tarn segment verify orders\n  tarn segment verify orders 0000000a-0000002f\n  tarn segment verify ./backup/0000000a-0000002f.seg",
		Args:              args(cobra.MinimumNArgs(1)),
		ValidArgsFunction: a.completeTables(false),
		RunE: func(c *cobra.Command, args []string) error {
			if isFileName(args[0]) {
				return a.verifyFiles(c.Context(), args)
			}
			return a.withClient(c.Context(), func(n *client.Client) error {
				report, err := n.VerifySegments(c.Context(), wire.VerifySegments{Table: args[0], IDs: args[1:]})
				if err != nil {
					return err
				}
				return a.verdict(args[0], report)
			})
		},
	}
}

// isFileName reports whether name is a file, not a table, whose name has no slash.
func isFileName(name string) bool {
	return strings.ContainsRune(name, os.PathSeparator) || strings.HasSuffix(name, ".seg")
}

// verifyFiles checks segment files on this machine, all of them even if some
// are damaged.
func (a *app) verifyFiles(ctx context.Context, names []string) error {
	damaged := 0
	for _, name := range names {
		size, err := verifyFile(ctx, name)
		switch {
		case errors.Is(err, format.ErrCorrupt):
			damaged++
			err = a.printLine("%s: %v", name, err)
		case err == nil:
			err = a.printLine("%s, %s: intact", name, byteText(size))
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

func verifyFile(ctx context.Context, name string) (size int64, err error) {
	file, size, err := openRegular(name)
	if errors.Is(err, os.ErrNotExist) {
		return 0, fault.Errorf(fault.InvalidArgument, "file %s does not exist", name).WithHint("tarn segment verify TABLE")
	}
	if err != nil {
		return 0, err
	}
	defer file.Close()
	r, err := format.Open(file, size)
	if err != nil {
		return 0, err
	}
	return size, r.Verify(ctx)
}

func (a *app) verdict(table string, r wire.SegmentReport) error {
	for _, p := range r.Problems {
		if err := a.printLine("%s: %s", p.ID, p.Problem); err != nil {
			return err
		}
	}
	if len(r.Problems) > 0 {
		return fault.Errorf(fault.Corrupt, "%d of %d segments of table %s are damaged or missing", len(r.Problems), r.Checked, table)
	}
	return a.printLine("%s of %s, %s: intact", fault.Count(r.Checked, "segment"), table, byteText(r.Bytes))
}

func (a *app) segmentStats() *cobra.Command {
	c := &cobra.Command{
		Use:   "stats FILE|ID",
		Short: "Show the size of each column and index in a segment",
		Long: `Show the size of each column and index in a segment. FILE is on this machine. ID is
the id of a segment on a node that runs on this machine.`,
		Example: "  tarn segment stats 0000000a-0000002f\n  tarn segment stats ./lake/…/0000000a-0000002f.seg",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			return a.withSegment(c.Context(), args[0], a.printStats)
		},
	}
	return a.outputFlag(c)
}

func (a *app) printStats(file io.ReaderAt, size int64) error {
	r, err := format.Open(file, size)
	if err != nil {
		return err
	}
	stats, err := r.Stats()
	if err != nil {
		return err
	}
	type row = format.ColumnStats
	return a.printList(
		numbers("id", stats, func(r row) int64 { return int64(r.FieldID) }),
		texts("column", stats, func(r row) string { return r.Name }),
		texts("type", stats, func(r row) string { return schema.TypeText(r.Type) }),
		numbers("rows", stats, func(r row) int64 { return r.Rows }),
		numbers("nulls", stats, func(r row) int64 { return r.Nulls }),
		numbers("pages", stats, func(r row) int64 { return int64(r.Pages) }),
		numbers("bytes", stats, func(r row) int64 { return r.Bytes }),
		texts("encodings", stats, func(r row) string { return encodingsText(r.Encodings) }),
		numbers("index_bytes", stats, indexBytes),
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
		parts[i] = fmt.Sprintf("%s %s", x.Name, byteText(x.Bytes))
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

func (a *app) segmentExport() *cobra.Command {
	return a.outputFlag(&cobra.Command{
		Use:   "export FILE|ID",
		Short: "Write the rows of a segment file in another format",
		Long: `Write the rows of a segment file in another format, without a cluster: for
example of a file in a backup. Rows that were deleted later are among them. FILE is
on this machine. ID is the id of a segment on a node that runs on this machine.`,
		Example: "  tarn segment export orders/0000000a-0000002f.seg --output parquet > orders.parquet",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			if err := a.checkOutput(); err != nil {
				return err
			}
			return a.withSegment(c.Context(), args[0], func(file io.ReaderAt, size int64) error {
				r, err := format.Open(file, size)
				if err != nil {
					return err
				}
				_, err = a.printRows(r.Schema().Arrow(), rowsOf(c.Context(), r), 0)
				return err
			})
		},
	})
}

// rowsOf returns the rows of a segment.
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

func (a *app) segmentDump() *cobra.Command {
	return &cobra.Command{
		Use:   "dump FILE|ID",
		Short: "Show the byte ranges of a segment file",
		Long: `Show the byte ranges of a segment file. FILE is on this machine. ID is the id of a
segment on a node that runs on this machine.`,
		Example: "  tarn segment dump 0000000a-0000002f",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			return a.withSegment(c.Context(), args[0], func(r io.ReaderAt, size int64) error { return format.Dump(a.out, r, size) })
		},
	}
}

// withSegment opens a segment: a file, or else the id of one on the node.
func (a *app) withSegment(ctx context.Context, name string, f func(file io.ReaderAt, size int64) error) error {
	file, size, err := openRegular(name)
	if errors.Is(err, os.ErrNotExist) {
		file, size, err = a.openSegmentOf(ctx, name)
	}
	if err != nil {
		return err
	}
	defer file.Close()
	err = f(file, size)
	if errors.Is(err, format.ErrCorrupt) {
		return fault.Errorf(fault.Corrupt, "%s: %w", file.Name(), err)
	}
	return err
}

// openRegular opens a regular file. It checks the type first, because opening a named
// pipe waits for a writer, and no signal ends that.
func openRegular(name string) (*os.File, int64, error) {
	info, err := os.Stat(name)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil, 0, err
	case err != nil:
		return nil, 0, fault.Errorf(fault.BadInput, "%w", err)
	case !info.Mode().IsRegular():
		return nil, 0, fault.Errorf(fault.BadInput, "%s is not a regular file: its mode is %s", name, info.Mode()).WithHint("copy it into a file")
	}
	file, err := os.Open(name)
	if err != nil {
		return nil, 0, fault.Errorf(fault.BadInput, "%w", err)
	}
	return file, info.Size(), nil
}

// openSegmentOf opens the file of a segment. The node knows its path.
func (a *app) openSegmentOf(ctx context.Context, id string) (file *os.File, size int64, err error) {
	err = a.withClient(ctx, func(n *client.Client) error {
		path, err := findSegment(ctx, n, id)
		if err != nil {
			return err
		}
		file, size, err = openRegular(path)
		if errors.Is(err, fs.ErrPermission) {
			return fault.Errorf(fault.PermissionDenied, "segment %s: %w", id, err).WithHint("run this as the user of the node, or as root")
		}
		if err != nil {
			return fault.Errorf(fault.Unavailable, "segment %s is on another machine: %w", id, err).
				WithHint("run this on the node: tarn segment dump %s", path)
		}
		return nil
	})
	return file, size, err
}

func findSegment(ctx context.Context, n *client.Client, id string) (path string, err error) {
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
	return "", fault.Errorf(fault.InvalidArgument, "%q is neither a file nor the id of a live segment", id).WithHint("tarn segment list TABLE")
}

func (a *app) stripeCommand() *cobra.Command {
	c := a.connectFlags(&cobra.Command{Use: "stripe", Short: "Show stripes and the disks that hold their shards"})
	c.AddCommand(a.stripeShow(), a.stripeRetry())
	return group(c)
}

func (a *app) stripeShow() *cobra.Command {
	var table string
	c := &cobra.Command{
		Use:   "show ID | --table TABLE",
		Short: "Show the shards of a stripe, or of all stripes of a table",
		Long: `Show the shards of a stripe, or of all stripes of a table: file, disk, node and
state. ID is the id of a stripe or of a segment, or the name of a file.

  present      the shard is on its disk
  moving       it is on the disk "from", and is being copied to its disk
  away         its disk or node is not available now
  missing      it is lost, and is being rebuilt
  quarantined  it could not be rebuilt; "reason" says why ("parked" in other
               formats than table)`,
		Example:           "  tarn stripe show 0000000a-0000002f\n  tarn stripe show --table orders --output json",
		Args:              args(cobra.MaximumNArgs(1)),
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	c.Flags().StringVar(&table, "table", "", "show all stripes of `TABLE`, in its newest version")
	_ = c.RegisterFlagCompletionFunc("table", a.completeTables(false))
	c.RunE = func(c *cobra.Command, args []string) error {
		if (len(args) == 0) == (table == "") {
			return fault.Errorf(fault.InvalidArgument, "want the id of a stripe, or --table").WithHint("tarn stripe show --table TABLE")
		}
		return a.withClient(c.Context(), func(n *client.Client) error {
			if table != "" {
				stripes, err := n.TableStripes(c.Context(), table)
				return a.printStripes(stripes, err)
			}
			st, err := n.Stripe(c.Context(), args[0])
			return a.printStripes([]wire.Stripe{st}, err)
		})
	}
	return a.outputFlag(c)
}

// shard is one row of "tarn stripe show".
type shard struct {
	wire.StripeShard
	of *wire.Stripe
}

func (a *app) printStripes(stripes []wire.Stripe, err error) error {
	if err != nil {
		return err
	}
	var s []shard
	for i := range stripes {
		for _, m := range stripes[i].Shards {
			s = append(s, shard{m, &stripes[i]})
		}
	}
	return a.printList(
		texts("stripe", s, func(r shard) string { return r.of.ID }),
		texts("scheme", s, func(r shard) string { return r.of.Scheme }),
		numbers("group", s, func(r shard) int64 { return int64(r.of.Group) }),
		numbers("spare", s, func(r shard) int64 { return int64(r.of.Spare) }),
		numbers("slot", s, func(r shard) int64 { return int64(r.Slot) }),
		texts("kind", s, func(r shard) string { return r.Kind }),
		texts("state", s, func(r shard) string { return a.shardState(r.State) }),
		texts("node", s, func(r shard) string { return r.Node }),
		texts("disk", s, func(r shard) string { return r.Disk }),
		texts("from", s, func(r shard) string { return r.From }),
		texts("file", s, func(r shard) string { return r.File }),
		numbers("bytes", s, func(r shard) int64 { return r.Bytes }),
		texts("table", s, func(r shard) string { return r.Table }),
		texts("partition", s, func(r shard) string { return r.Partition }),
		numbers("rows", s, func(r shard) int64 { return r.Rows }),
		flags("replaced", s, func(r shard) bool { return r.Replaced }),
		texts("reason", s, func(r shard) string { return r.Reason }),
	)
}

// shardState returns the state as people read it. Programs compare the old word.
func (a *app) shardState(state string) string {
	if state == wire.ShardQuarantined && a.output == "table" {
		return "quarantined"
	}
	return state
}

func (a *app) stripeRetry() *cobra.Command {
	return &cobra.Command{
		Use:   "retry",
		Short: "Rebuild quarantined shards again",
		Long: `Try again to rebuild all quarantined shards, which could not be rebuilt before.
"tarn status --output json" lists them with the reason.`,
		Example: "  tarn stripe retry",
		Args:    args(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error {
			return a.withClient(c.Context(), func(n *client.Client) error { return n.RetryQuarantined(c.Context()) })
		},
	}
}
