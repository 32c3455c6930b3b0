package cli

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

func debugCommand(conn *connection, term *terminal) *cobra.Command {
	logFile := ""
	bundle := &cobra.Command{
		Use:   "bundle FILE",
		Short: "Write the state of the cluster to an archive, without rows and secrets",
		Long: `Write a .tar.gz archive for a bug report: the status, nodes, disks, jobs, backup
schedules and audit log, and with --log the log of a node. It has names, addresses and
paths, but no rows, partition values, statements or secrets. Error texts are removed,
because they may quote values. Parts that are unavailable are listed in missing.txt.`,
		Example: "  tarn debug bundle bundle.tar.gz\n  journalctl -u tarn -o cat > tarn.log; " +
			"tarn debug bundle bundle.tar.gz --log tarn.log",
		Args: args(cobra.ExactArgs(1)),
	}
	bundle.Flags().StringVar(&logFile, "log", "", "`FILE` log of a node, to include in redacted form")
	bundle.RunE = func(c *cobra.Command, args []string) error {
		files := bundleFiles{"version.txt": []byte(versionText() + "\n")}
		if err := files.addLog(c.Context(), term, logFile); err != nil {
			return err
		}
		err := conn.withClient(c.Context(), func(n *rpc.Client) error {
			files.addCluster(c.Context(), n)
			return nil
		})
		files.noteMissing("cluster", err)

		if err := files.write(args[0]); err != nil {
			return fault.Errorf(fault.InvalidArgument, "writing the bundle: %w", err)
		}
		fmt.Fprintf(term.stdout, "%s has %s\n", args[0], strings.Join(slices.Sorted(maps.Keys(files)), ", "))
		return nil
	}

	c := conn.addFlags(&cobra.Command{Use: "debug", Short: "Collect information for a bug report"})
	c.AddCommand(bundle)
	return group(c)
}

// bundleFiles has the contents of a debug bundle, by file name.
type bundleFiles map[string][]byte

// bundleCallTime limits each call, because some wait for a quorum.
const bundleCallTime = 10 * time.Second

func (b bundleFiles) addCluster(ctx context.Context, n *rpc.Client) {
	addResponse(ctx, b, n, "status.json", wire.ActionStatus, nil)
	addResponse(ctx, b, n, "nodes.json", wire.ActionKnownNodes, nil)
	addResponse(ctx, b, n, "disks.json", wire.ActionKnownDisks, nil)
	addResponse(ctx, b, n, "jobs.json", wire.ActionJobs, func(list *wire.JobList) {
		for i := range list.Jobs {
			hideError(&list.Jobs[i].Error)
		}
	})
	addResponse(ctx, b, n, "schedules.json", wire.ActionSchedules, func(list *wire.ScheduleList) {
		for i := range list.Schedules {
			hideError(&list.Schedules[i].Error)
		}
	})
	addResponseTo(ctx, b, n, "audit.json", wire.ActionAudit, wire.ReadAudit{Newest: true}, func(page *wire.AuditPage) {
		for i, e := range page.Entries {
			page.Entries[i] = wire.AuditEntry{Time: e.Time, Last: e.Last, Times: e.Times, Change: e.Change}
		}
	})
}

// hideError redacts the text of an error, which may name a partition.
func hideError(text *string) {
	if *text != "" {
		*text = redacted
	}
}

// addResponse adds the response of an action as JSON. redact may be nil.
func addResponse[Response any](
	ctx context.Context,
	b bundleFiles,
	n *rpc.Client,
	name string,
	a wire.Action[wire.None, Response],
	redact func(*Response),
) {
	addResponseTo(ctx, b, n, name, a, wire.None{}, redact)
}

// addResponseTo is addResponse for an action with a request.
func addResponseTo[Request, Response any](
	ctx context.Context,
	b bundleFiles,
	n *rpc.Client,
	name string,
	a wire.Action[Request, Response],
	req Request,
	redact func(*Response),
) {
	ctx, cancel := context.WithTimeout(ctx, bundleCallTime)
	defer cancel()
	res, err := rpc.Call(ctx, n, a, req)
	if err == nil {
		if redact != nil {
			redact(&res)
		}
		b[name], err = json.MarshalIndent(res, "", "  ")
	}
	b.noteMissing(name, err)
}

// noteMissing records the code of an error, but not its text.
func (b bundleFiles) noteMissing(part string, err error) {
	if err != nil {
		b["missing.txt"] = fmt.Appendf(b["missing.txt"], "%s: %v\n", part, fault.FromError(err).Code)
	}
}

const redacted = "(redacted)"

var (
	logLine = regexp.MustCompile(`\btime=\S+ level=[A-Z]+ msg=.*`)
	logAttr = regexp.MustCompile(`(?:^| )([\w.]+)=("(?:[^"\\]|\\.)*"|\S*)`)

	// safeLogKeys are the attributes whose values are never rows, statements or secrets.
	safeLogKeys = []string{
		"time", "level", "msg", "self", "node", "peer", "name", "version", "address", "disk", "state", "tier", "job",
		"table", "backup", "segments", "shards", "stripes", "bytes", "copied_bytes", "took", "after", "term", "fsync",
	}
)

// addLog adds the records of a node's log, with only the values of safeLogKeys. It drops all other lines.
func (b bundleFiles) addLog(ctx context.Context, term *terminal, path string) error {
	if path == "" {
		return nil
	}
	f, err := term.openInput(ctx, path)
	if err != nil {
		return fault.Errorf(fault.InvalidArgument, "--log: %w", err)
	}
	defer f.Close()

	var log bytes.Buffer
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, 64<<20)
	for lines.Scan() {
		var kept []string
		for _, attr := range logAttr.FindAllStringSubmatch(logLine.FindString(lines.Text()), -1) {
			if !slices.Contains(safeLogKeys, attr[1]) {
				attr[2] = redacted
			}
			kept = append(kept, attr[1]+"="+attr[2])
		}
		if len(kept) > 0 {
			fmt.Fprintln(&log, strings.Join(kept, " "))
		}
	}
	b["log.txt"] = log.Bytes()
	return lines.Err()
}

func (b bundleFiles) write(path string) error {
	var archive bytes.Buffer
	zip := gzip.NewWriter(&archive)
	w := tar.NewWriter(zip)
	for _, name := range slices.Sorted(maps.Keys(b)) {
		err := w.WriteHeader(&tar.Header{
			Name:    "tarn-debug/" + name,
			Mode:    0o600,
			Size:    int64(len(b[name])),
			ModTime: time.Now(),
		})
		if err != nil {
			return err
		}
		if _, err := w.Write(b[name]); err != nil {
			return err
		}
	}
	if err := cmp.Or(w.Close(), zip.Close()); err != nil {
		return err
	}
	return os.WriteFile(path, archive.Bytes(), 0o600)
}
