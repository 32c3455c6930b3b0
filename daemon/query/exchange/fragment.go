package exchange

import (
	"bytes"
	"context"
	"encoding/json"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/aggregate"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/internal/contain"
)

// Fragment is a request to another node to scan some segments of a snapshot. It is plain data.
type Fragment struct {
	Format int             `json:"format"` // see compat.ScanFragment
	Table  catalog.TableID `json:"table"`
	// catalog log index at planning time; the node must have applied it
	Index  uint64          `json:"index"`
	Query  expr.Query      `json:"query"`            // with a pinned version, and segments in table order
	Yield  Yield           `json:"yield"`            // must match what the node derives from the query
	Pages  format.Features `json:"pages,omitempty"`  // accepted features of stored pages, see Block
	Memory int64           `json:"memory,omitempty"` // the caller's max_memory

	// The two rounds of a query with bm25; see rank_statistics.go of package scan.
	Counts     bool    `json:"counts,omitempty"`
	Statistics []int64 `json:"statistics,omitempty"`

	request []byte // the bytes of the request
}

// Yield says what a node returns for its share of a distributed scan: rows, sorted rows, top-N candidates or partial
// aggregates.
type Yield string

// Result kinds. Their values are part of the protocol between nodes and must not change.
const (
	YieldRows   Yield = "rows"   // result rows in table order, at most LIMIT + OFFSET
	YieldSorted Yield = "sorted" // result rows with their sort keys, sorted
	YieldTop    Yield = "top"    // candidates for ORDER BY with LIMIT, sorted, with the columns that the output needs
	YieldGroups Yield = "groups" // groups and the states of their aggregates
)

// MaxFragment is the maximum size of a scan request to another node, in bytes: enough for about a million segments.
const MaxFragment = 32 << 20

// Scan is a plan as the exchange sees it, on the coordinator or on a node that responds to a fragment.
type Scan struct {
	Request  Fragment           // the fields that are the same for all fragments, without Format and Index
	Segments []*catalog.Segment // in table order
	Columns  *arrow.Schema      // of the rows that nodes send, without the sort columns
	Groups   *aggregate.Plan    // for YieldGroups

	Run        Producer
	RunSuspect Producer // runs in the pool for queries that may have crashed a node; see ErrNodeLost
}

// Producer scans segments on this node, and calls put for each chunk of the result until that fails. Chunks and errors
// refer to a segment by its index in segments.
type Producer func(ctx context.Context, segments []*catalog.Segment, put func(Chunk) error) error

// restrictedTo returns a copy of s that scans the given segments.
func (s *Scan) restrictedTo(segments []*catalog.Segment) *Scan {
	part := *s
	part.Segments = segments
	return &part
}

// fragment returns the request that asks another node to scan the segments of s.
func (s *Scan) fragment(index uint64) *Fragment {
	f := s.Request
	f.Format = compat.ScanFragment.Version
	f.Index = index
	f.Query.Segments = eval.Convert(s.Segments, func(seg *catalog.Segment) string { return seg.ID.String() })
	return &f
}

func (s *Scan) isSorted() bool {
	return s.Request.Yield == YieldSorted || s.Request.Yield == YieldTop
}

// Bytes returns the request as JSON, which ParseFragment reads. It fails with LIMIT_EXCEEDED
// above MaxFragment.
func (s *Fragment) Bytes() ([]byte, error) {
	b, err := json.Marshal(s)
	if err == nil && len(b) > MaxFragment {
		err = fault.Errorf(fault.LimitExceeded,
			"the scan request for %d segments on one node has %d bytes; the limit is %d",
			len(s.Query.Segments), len(b), MaxFragment).
			WithHint("narrow the filter to fewer segments")
	}
	return b, err
}

// ParseFragment parses an untrusted scan request from another node. It checks the syntax; the planner checks the
// request against the catalog.
func ParseFragment(request []byte) (*Fragment, error) {
	s := &Fragment{request: request}
	if len(request) > MaxFragment {
		return nil, BadFragment("%d bytes; the limit is %d", len(request), MaxFragment)
	}

	in := json.NewDecoder(bytes.NewReader(request))
	in.DisallowUnknownFields() // this node would ignore a field that changes the result
	err := in.Decode(s)
	if err := compat.ScanFragment.Check(s.Format); err != nil { // it explains an unknown field
		return nil, err
	}
	if err != nil {
		return nil, BadFragment("%w", err)
	}

	if s.Format < 1 {
		return nil, BadFragment("no format version")
	}

	if in.More() {
		return nil, BadFragment("unexpected trailing data")
	}

	if err := expr.Check(&s.Query); err != nil {
		return nil, BadFragment("%w", err)
	}

	if s.Query.At.Version <= 0 || len(s.Query.Segments) == 0 {
		return nil, BadFragment("the version or the segment list is missing")
	}

	return s, nil
}

// BadFragment returns the error for a request that no node of this version sends.
func BadFragment(format string, args ...any) error {
	return fault.Errorf(fault.InvalidArgument, "invalid scan fragment: "+format, args...).
		WithHint("run the same version of tarn on all nodes")
}

// Respond calls plan, runs the scan that it returns, and calls send for each result frame, of at most MaxFrame bytes.
// send may retain the frames. A scan error is sent in the last frame, so Respond returns only errors of send.
func (s *Fragment) Respond(ctx context.Context, send func(frame []byte) error, plan func() (*Scan, error)) error {
	out := &frameWriter{send: send}
	err := contain.Call("a scan", func() error {
		scan, err := plan()
		if err != nil {
			return err
		}
		if err := out.begin(s.request, scan.Request.Query.At.Version); err != nil {
			return err
		}
		return scan.Run(ctx, scan.Segments, out.chunk)
	})
	if out.failed != nil {
		return out.failed
	}
	return out.end(err)
}
